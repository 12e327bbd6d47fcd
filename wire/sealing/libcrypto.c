/* AES-256-GCM by OpenSSL's libcrypto, for aes.c (aes.h). */
#define DGRAFT_LIBCRYPTO_HERE
#include "aes.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>

#if OPENSSL_VERSION_NUMBER >= 0x30000000L

/* From version 3 on, the EVP functions ask the provider for the nonce's length by name, and translate other requests
 * into named parameters. That takes a quarter of the time for a datagram of 1 KiB. So this file lets EVP choose the
 * provider, and then calls the provider's functions itself: see provider-cipher(7). */
#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/provider.h>
#include <string.h>

#define CIPHER_NAME "AES-256-GCM"

struct provided_cipher {
    EVP_CIPHER *fetched; /* keeps the provider loaded */
    void *state;         /* the provider's */
    OSSL_FUNC_cipher_newctx_fn *new_state;
    OSSL_FUNC_cipher_freectx_fn *free_state;
    OSSL_FUNC_cipher_encrypt_init_fn *encrypt_init;
    OSSL_FUNC_cipher_decrypt_init_fn *decrypt_init;
    OSSL_FUNC_cipher_update_fn *update;
    OSSL_FUNC_cipher_final_fn *final;
    OSSL_FUNC_cipher_get_ctx_params_fn *get;
    OSSL_FUNC_cipher_set_ctx_params_fn *set;
};

/* Returns a function of an implementation, or the end of its list, whose function is NULL. */
static const OSSL_DISPATCH *find_function(const OSSL_DISPATCH *functions, int id)
{
    while (functions->function_id != 0 && functions->function_id != id) {
        functions++;
    }
    return functions;
}

static bool take_functions(struct provided_cipher *cipher, const OSSL_DISPATCH *all)
{
    cipher->new_state = OSSL_FUNC_cipher_newctx(find_function(all, OSSL_FUNC_CIPHER_NEWCTX));
    cipher->free_state = OSSL_FUNC_cipher_freectx(find_function(all, OSSL_FUNC_CIPHER_FREECTX));
    cipher->encrypt_init = OSSL_FUNC_cipher_encrypt_init(find_function(all, OSSL_FUNC_CIPHER_ENCRYPT_INIT));
    cipher->decrypt_init = OSSL_FUNC_cipher_decrypt_init(find_function(all, OSSL_FUNC_CIPHER_DECRYPT_INIT));
    cipher->update = OSSL_FUNC_cipher_update(find_function(all, OSSL_FUNC_CIPHER_UPDATE));
    cipher->final = OSSL_FUNC_cipher_final(find_function(all, OSSL_FUNC_CIPHER_FINAL));
    cipher->get = OSSL_FUNC_cipher_get_ctx_params(find_function(all, OSSL_FUNC_CIPHER_GET_CTX_PARAMS));
    cipher->set = OSSL_FUNC_cipher_set_ctx_params(find_function(all, OSSL_FUNC_CIPHER_SET_CTX_PARAMS));
    return cipher->new_state != NULL && cipher->free_state != NULL && cipher->encrypt_init != NULL &&
           cipher->decrypt_init != NULL && cipher->update != NULL && cipher->final != NULL && cipher->get != NULL &&
           cipher->set != NULL;
}

/* `names` are separated by colons. */
static bool names_the_cipher(const char *names)
{
    return strcspn(names, ":") == strlen(CIPHER_NAME) && strncmp(names, CIPHER_NAME, strlen(CIPHER_NAME)) == 0;
}

/* Leaves cipher->state NULL on failure. */
static void make_state(struct provided_cipher *cipher, const OSSL_PROVIDER *provider)
{
    int no_cache = 0;
    const OSSL_ALGORITHM *all = OSSL_PROVIDER_query_operation(provider, OSSL_OP_CIPHER, &no_cache);
    if (all == NULL) {
        return;
    }
    for (const OSSL_ALGORITHM *one = all; one->algorithm_names != NULL && cipher->state == NULL; one++) {
        if (names_the_cipher(one->algorithm_names) && take_functions(cipher, one->implementation)) {
            cipher->state = cipher->new_state(OSSL_PROVIDER_get0_provider_ctx(provider));
        }
    }
    OSSL_PROVIDER_unquery_operation(provider, OSSL_OP_CIPHER, all);
}

static void libcrypto_end(void *context)
{
    struct provided_cipher *cipher = context;
    if (cipher->state != NULL) {
        cipher->free_state(cipher->state); /* and clears it */
    }
    EVP_CIPHER_free(cipher->fetched);
    free(cipher);
}

static void *libcrypto_begin(void)
{
    struct provided_cipher *cipher = calloc(1, sizeof *cipher);
    if (cipher == NULL) {
        return NULL;
    }

    cipher->fetched = EVP_CIPHER_fetch(NULL, CIPHER_NAME, NULL);
    if (cipher->fetched != NULL) {
        make_state(cipher, EVP_CIPHER_get0_provider(cipher->fetched));
    }
    if (cipher->state == NULL) {
        libcrypto_end(cipher);
        return NULL;
    }
    return cipher;
}

/* GCM uses the same key schedule in both directions. */
static bool libcrypto_take_key(void *context, const uint8_t key[AES_KEY_BYTES])
{
    const struct provided_cipher *cipher = context;
    return cipher->encrypt_init(cipher->state, key, AES_KEY_BYTES, NULL, 0, NULL) == 1;
}

/* Encrypts or decrypts, after the nonce was set. */
static bool run(const struct provided_cipher *cipher, const struct aes_text *text)
{
    size_t done = 0;
    return cipher->update(cipher->state, NULL, &done, text->head_bytes, text->head, text->head_bytes) == 1 &&
           cipher->update(cipher->state, text->bytes, &done, text->size, text->bytes, text->size) == 1 &&
           done == text->size && cipher->final(cipher->state, text->bytes + text->size, &done, 0) == 1;
}

static bool libcrypto_seal(void *context, const struct aes_text *text)
{
    const struct provided_cipher *cipher = context;
    OSSL_PARAM tag[] = {
        OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, text->bytes + text->size, AES_AUTHENTICATOR_BYTES),
        OSSL_PARAM_END};
    return cipher->encrypt_init(cipher->state, NULL, 0, text->nonce, AES_NONCE_BYTES, NULL) == 1 && run(cipher, text) &&
           cipher->get(cipher->state, tag) == 1;
}

static bool libcrypto_open(void *context, const struct aes_text *text)
{
    const struct provided_cipher *cipher = context;
    const OSSL_PARAM tag[] = {
        OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, text->bytes + text->size, AES_AUTHENTICATOR_BYTES),
        OSSL_PARAM_END};
    return cipher->decrypt_init(cipher->state, NULL, 0, text->nonce, AES_NONCE_BYTES, NULL) == 1 &&
           cipher->set(cipher->state, tag) == 1 && run(cipher, text);
}

#else /* OpenSSL 1.1 and LibreSSL have no providers */

static void *libcrypto_begin(void)
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    if (context != NULL && EVP_CipherInit_ex(context, EVP_aes_256_gcm(), NULL, NULL, NULL, 1) != 1) {
        EVP_CIPHER_CTX_free(context);
        return NULL;
    }
    return context;
}

static void libcrypto_end(void *context)
{
    EVP_CIPHER_CTX_free(context); /* and clears it */
}

static bool libcrypto_take_key(void *context, const uint8_t key[AES_KEY_BYTES])
{
    return EVP_CipherInit_ex(context, NULL, NULL, key, NULL, -1) == 1;
}

/* Encrypts or decrypts, up to the authenticator. */
static bool run(EVP_CIPHER_CTX *context, const struct aes_text *text, int encrypts)
{
    int done = 0;
    return EVP_CipherInit_ex(context, NULL, NULL, NULL, text->nonce, encrypts) == 1 &&
           EVP_CipherUpdate(context, NULL, &done, text->head, (int)text->head_bytes) == 1 &&
           (text->size == 0 || EVP_CipherUpdate(context, text->bytes, &done, text->bytes, (int)text->size) == 1);
}

static bool libcrypto_seal(void *context, const struct aes_text *text)
{
    uint8_t *authenticator = text->bytes + text->size;
    int done = 0;
    return run(context, text, 1) && EVP_CipherFinal_ex(context, authenticator, &done) == 1 &&
           EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, AES_AUTHENTICATOR_BYTES, authenticator) == 1;
}

static bool libcrypto_open(void *context, const struct aes_text *text)
{
    uint8_t *authenticator = text->bytes + text->size;
    int done = 0;
    return run(context, text, 0) &&
           EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, AES_AUTHENTICATOR_BYTES, authenticator) == 1 &&
           EVP_CipherFinal_ex(context, authenticator, &done) == 1;
}

#endif

/* OpenSSL frees its global state in an exit handler, while a node's threads may still run. Making and freeing a context
 * need that state; sealing and opening do not. So the first two stop then, and aes.c uses libsodium for new ciphers.
 * Our own handler is registered after OpenSSL's, and therefore runs before it: it waits for the calls under way. */
#define EXIT_WAIT_MS 1000u /* a child of fork may have inherited a call whose thread it lacks */

static atomic_bool exiting;
static atomic_uint calls; /* that use the global state now */

static void end_calls(void)
{
    atomic_store(&exiting, true);
    for (unsigned ms = 0; ms < EXIT_WAIT_MS && atomic_load(&calls) > 0; ms++) {
        (void)poll(NULL, 0, 1);
    }
}

/* Returns whether the global state may be used. The caller decrements `calls` in any case. */
static bool begin_call(void)
{
    static atomic_flag registered = ATOMIC_FLAG_INIT;
    atomic_fetch_add(&calls, 1);
    if (atomic_load(&exiting) || OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_CIPHERS, NULL) != 1) {
        return false;
    }
    if (!atomic_flag_test_and_set(&registered)) {
        (void)atexit(end_calls);
    }
    return true;
}

static void *begin_unless_exiting(void)
{
    void *context = begin_call() ? libcrypto_begin() : NULL;
    atomic_fetch_sub(&calls, 1);
    return context;
}

/* Keeps a context that can no longer be freed within reach, so that leak checkers do not report it. */
static void abandon(void *context)
{
    static _Atomic(void **) newest;
    void **link = malloc(2 * sizeof *link);
    if (link != NULL) {
        link[0] = context;
        link[1] = atomic_exchange(&newest, link);
    }
}

static void end_unless_exiting(void *context)
{
    if (begin_call()) {
        libcrypto_end(context);
    } else {
        abandon(context);
    }
    atomic_fetch_sub(&calls, 1);
}

const struct dgraft_libcrypto dgraft_libcrypto = {.begin = begin_unless_exiting,
                                                  .end = end_unless_exiting,
                                                  .take_key = libcrypto_take_key,
                                                  .seal = libcrypto_seal,
                                                  .open = libcrypto_open};

const char dgraft_libcrypto_wrapped_hook __asm__("__wrap_dgraft_libcrypto_hook") = 0;
