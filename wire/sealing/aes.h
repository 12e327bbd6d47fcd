/* AES-256-GCM, for seal_ciphers.c: libsodium's for small datagrams and libcrypto's for large ones. Both make the same
 * bytes. libcrypto (OpenSSL) is twice as fast, but each call to it takes longer. */
#ifndef DGRAFT_AES_H
#define DGRAFT_AES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define AES_KEY_BYTES           32u
#define AES_NONCE_BYTES         12u
#define AES_AUTHENTICATOR_BYTES 16u

/* One datagram. */
struct aes_text {
    const uint8_t *nonce; /* AES_NONCE_BYTES */
    const uint8_t *head;  /* authenticated, but not encrypted */
    size_t head_bytes;
    uint8_t *bytes; /* encrypted and decrypted in place; the authenticator follows them */
    size_t size;
};

/* Holds what the cipher derives from a key, so that no datagram needs memory of its own. */
struct aes;

/* Returns whether the processor has instructions for it. Without them XChaCha20-Poly1305 is faster. This and
 * all below must be called after sodium_init. */
bool dgraft_aes_is_fast(void);

/* Returns whether libsodium can do it on this processor. Only a lack of memory then makes dgraft_aes_new fail. */
bool dgraft_aes_is_in_libsodium(void);

/* Returns NULL if there is no memory, or if this program cannot do it: without libcrypto, it needs a processor with the
 * instructions. */
struct aes *dgraft_aes_new(void);
void dgraft_aes_free(struct aes *aes);

void dgraft_aes_take_key(struct aes *aes, const uint8_t key[AES_KEY_BYTES]);

/* Both return whether it worked. The text has been changed in any case. */
bool dgraft_aes_seal(struct aes *aes, const struct aes_text *text);
bool dgraft_aes_open(struct aes *aes, const struct aes_text *text);

/* Encrypts or decrypts with a context of libcrypto. */
typedef bool dgraft_libcrypto_run(void *context, const struct aes_text *text);

/* libcrypto.c, the only file that uses OpenSSL. The reference to it is weak, so that a program can still be linked
 * without libcrypto: the linker then leaves the file out, and the address is NULL. CMake and pkg-config tell the linker
 * to take it in. */
struct dgraft_libcrypto {
    void *(*begin)(void); /* NULL: no memory, or this libcrypto does not offer the cipher */
    void (*end)(void *context);
    bool (*take_key)(void *context, const uint8_t key[AES_KEY_BYTES]);
    dgraft_libcrypto_run *seal;
    dgraft_libcrypto_run *open;
};

/* CMake does that with --undefined, but no spelling of that option suits both Go and mold. So pkg-config gives
 * --wrap=dgraft_libcrypto_hook, which turns the reference to this byte in aes.c into one to libcrypto.c. */
extern const char dgraft_libcrypto_hook;

#ifdef DGRAFT_LIBCRYPTO_HERE
extern const struct dgraft_libcrypto dgraft_libcrypto;
#else
extern const struct dgraft_libcrypto dgraft_libcrypto __attribute__((weak));
#endif

#endif
