// Detects the sanitizers whose runtimes do not work under all limits of a worker process.
//
//   KVD_THREAD_SANITIZED  the thread sanitizer
//   KVD_SANITIZED         the thread sanitizer or the address sanitizer
#pragma once

// gcc defines a macro for each sanitizer, and clang a feature.
#ifdef __has_feature
#define KVD_HAS_FEATURE(name) __has_feature(name)
#else
#define KVD_HAS_FEATURE(name) 0
#endif

#if defined(__SANITIZE_THREAD__) || KVD_HAS_FEATURE(thread_sanitizer)
#define KVD_THREAD_SANITIZED 1
#endif
#if defined(KVD_THREAD_SANITIZED) || defined(__SANITIZE_ADDRESS__) || \
    KVD_HAS_FEATURE(address_sanitizer)
#define KVD_SANITIZED 1
#endif
