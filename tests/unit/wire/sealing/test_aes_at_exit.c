/* A node's threads may still run while the process exits, after OpenSSL has freed its global state. */
#include "wire/sealing/aes.h"

#include <criterion/criterion.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { TEXT_BYTES = 1024, OPENED = 42 };

/* OpenSSL's exit handler. A build without libcrypto lacks it. */
void OPENSSL_cleanup(void) __attribute__((weak)); // NOLINT(readability-identifier-naming)

static const uint8_t key[AES_KEY_BYTES] = "of a test";
static struct aes *early;

/* Opens, with a new cipher, what an older one has sealed. */
static void use_ciphers(void)
{
    static const uint8_t nonce[AES_NONCE_BYTES];
    uint8_t bytes[TEXT_BYTES + AES_AUTHENTICATOR_BYTES] = "text";
    const struct aes_text text = {.nonce = nonce, .head = nonce, .head_bytes = 1, .bytes = bytes, .size = TEXT_BYTES};
    struct aes *late = dgraft_aes_new();
    if (late == NULL) {
        _exit(EXIT_FAILURE);
    }
    dgraft_aes_take_key(early, key);
    dgraft_aes_take_key(late, key);
    const bool opened = dgraft_aes_seal(early, &text) && dgraft_aes_open(late, &text) && memcmp(bytes, "text", 5) == 0;
    dgraft_aes_free(early);
    dgraft_aes_free(late);
    _exit(opened ? OPENED : EXIT_FAILURE);
}

Test(aes, works_after_the_exit_handler_of_openssl)
{
    int status = 0;
    cr_assert_geq(sodium_init(), 0);
    if (!crypto_aead_aes256gcm_is_available()) {
        cr_skip("libsodium has no AES-256-GCM for this processor");
    }
    const pid_t child = fork();
    if (child == 0) {
        early = dgraft_aes_new();
        if (OPENSSL_cleanup != NULL) {
            OPENSSL_cleanup();
        }
        use_ciphers();
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert(WIFEXITED(status) && WEXITSTATUS(status) == OPENED, "status %#x", (unsigned)status);
}
