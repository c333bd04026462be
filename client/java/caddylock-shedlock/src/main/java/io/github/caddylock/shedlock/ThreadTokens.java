package io.github.caddylock.shedlock;

import java.util.ArrayDeque;
import java.util.Deque;

/**
 * The fencing tokens of one thread's locks. A table for the whole process would give an overdue
 * task the token of its successor.
 */
final class ThreadTokens {
  /** Limits the memory of a thread that lets its locks expire instead of unlocking them. */
  static final int MAX_ENTRIES = 1024;

  private static final ThreadLocal<ThreadTokens> CURRENT =
      ThreadLocal.withInitial(ThreadTokens::new);

  private record Entry(String name, long token) {}

  private final Deque<Entry> newestFirst = new ArrayDeque<>();

  static ThreadTokens current() {
    return CURRENT.get();
  }

  /** Adds a token and returns the action that removes it, which any thread may run. */
  synchronized Runnable add(String name, long token) {
    if (newestFirst.size() == MAX_ENTRIES) {
      newestFirst.removeLast();
    }
    Entry entry = new Entry(name, token);
    newestFirst.addFirst(entry);
    return () -> remove(entry);
  }

  synchronized long find(String name) {
    for (Entry entry : newestFirst) {
      if (entry.name().equals(name)) {
        return entry.token();
      }
    }
    throw new IllegalStateException(
        "this thread has no lock \"" + name + "\"; ask for the token inside the locked task");
  }

  private synchronized void remove(Entry entry) {
    newestFirst.remove(entry);
    if (newestFirst.isEmpty() && current() == this) {
      // A pooled thread must not keep an undeployed application's classes loaded.
      CURRENT.remove();
    }
  }
}
