// Replaces musl's memcpy, memmove, memcmp and bcmp in the amd64 image. musl compares one byte at a time, and starts
// every copy with `rep movsq`, which costs more than the few bytes that most calls copy.
#include <stddef.h>
#include <stdint.h>

typedef unsigned char byte;
typedef byte u128 __attribute__((vector_size(16), aligned(1), may_alias));
typedef uint64_t u64 __attribute__((aligned(1), may_alias));
typedef uint32_t u32 __attribute__((aligned(1), may_alias));

// From this size on, the processor's own copy is faster.
#define LONG 512

// Copies up to twice the size of a type. It reads everything first, so the ranges may overlap.
#define COPY_ENDS(type)                                                                        \
  do {                                                                                         \
    type first = *(const type *)from, last = *(const type *)(from + size - sizeof(type));      \
    *(type *)to = first, *(type *)(to + size - sizeof(type)) = last;                           \
  } while (0)

static inline void copy(byte *to, const byte *from, size_t size) {
  if (size <= 32) {
    if (size >= 16) COPY_ENDS(u128);
    else if (size >= 8) COPY_ENDS(u64);
    else if (size >= 4) COPY_ENDS(u32);
    else if (size > 0) {
      byte middle = from[size / 2];
      COPY_ENDS(byte);
      to[size / 2] = middle;
    }
  } else if ((uintptr_t)to - (uintptr_t)from < size) {
    // Copying forward would overwrite bytes before they are read.
    u128 first = *(const u128 *)from;
    for (; size > 16; size -= 16) *(u128 *)(to + size - 16) = *(const u128 *)(from + size - 16);
    *(u128 *)to = first;
  } else if (size >= LONG && (uintptr_t)from - (uintptr_t)to >= LONG) {
    __asm__ volatile("rep movsb" : "+D"(to), "+S"(from), "+c"(size) : : "memory");
  } else {
    u128 last = *(const u128 *)(from + size - 16);
    for (size_t at = 0; at + 16 < size; at += 16) *(u128 *)(to + at) = *(const u128 *)(from + at);
    *(u128 *)(to + size - 16) = last;
  }
}

void *memmove(void *to, const void *from, size_t size) {
  copy(to, from, size);
  return to;
}

void *memcpy(void *to, const void *from, size_t size) __attribute__((alias("memmove")));

int memcmp(const void *left, const void *right, size_t size) {
  const byte *a = left, *b = right;
  for (; size >= 8 && *(const u64 *)a == *(const u64 *)b; size -= 8) a += 8, b += 8;
  for (; size > 0; size--, a++, b++)
    if (*a != *b) return *a - *b;
  return 0;
}

int bcmp(const void *left, const void *right, size_t size) __attribute__((alias("memcmp")));
