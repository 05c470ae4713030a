/* Replaces the system's getrandom, and gives every thread the same bytes. The order of Rust's hash maps depends on
 * them, and a simulation must replay identically. */
#include <stddef.h>
#include <string.h>
#include <sys/types.h>

ssize_t getrandom(void *buffer, size_t length, unsigned int flags) {
  (void)flags;
  memset(buffer, 7, length);
  return (ssize_t)length;
}
