// Checks x86_64.c against byte-wise loops, for every size and overlap around its limits.
#include <stdio.h>
#include <string.h>

#define SIZE 2048

static unsigned char actual[SIZE], expected[SIZE];

static int moves(size_t to, size_t from, size_t size) {
  for (size_t at = 0; at < SIZE; at++) actual[at] = expected[at] = at % 251;
  for (size_t at = 0; at < size; at++) expected[to + at] = (from + at) % 251;
  if (memmove(actual + to, actual + from, size) != actual + to) return 0;
  for (size_t at = 0; at < SIZE; at++)
    if (actual[at] != expected[at]) return 0;
  return 1;
}

// The arrays are equal when this starts and ends.
static int compares(size_t size, size_t difference) {
  unsigned char *a = actual + 1, *b = expected + 1, before = a[difference];
  a[difference] = 0x7f, b[difference] = 0x80;
  int less = memcmp(a, b, size), more = memcmp(b, a, size);
  a[difference] = b[difference] = before;
  return difference < size ? less < 0 && more > 0 : less == 0 && more == 0;
}

int main(void) {
  static const int distances[] = {0, 1, 2, 3, 7, 8, 15, 16, 17, 31, 32, 33, 511, 512, 513, 650};
  for (size_t size = 0; size <= 600; size++) {
    int passes = 1;
    for (size_t at = 0; at < sizeof distances / sizeof *distances; at++)
      passes &= moves(701 + distances[at], 701, size) && moves(701 - distances[at], 701, size);
    for (size_t difference = 0; difference <= size; difference++) passes &= compares(size, difference);
    if (!passes) return fprintf(stderr, "wrong result for %zu bytes\n", size), 1;
  }
  return 0;
}
