// Preloaded into a node, this delays its flushes by the milliseconds in the file that FLUSH_DELAY_FILE names.
// The file is read again during a delay, so that removing it ends a hang.

#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { STEP_MS = 50 };

static long delay_ms(void) {
  long value = 0;
  FILE *file = fopen(getenv("FLUSH_DELAY_FILE"), "r");
  if (file) {
    if (fscanf(file, "%ld", &value) != 1) value = 0;
    fclose(file);
  }
  return value;
}

static void delay(void) {
  for (long waited_ms = 0; waited_ms < delay_ms(); waited_ms += STEP_MS) usleep(STEP_MS * 1000);
}

int fsync(int file) {
  delay();
  return syscall(SYS_fsync, file);
}

int fdatasync(int file) {
  delay();
  return syscall(SYS_fdatasync, file);
}
