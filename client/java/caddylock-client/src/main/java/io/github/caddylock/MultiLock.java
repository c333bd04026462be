package io.github.caddylock;

import java.util.List;

/**
 * The locks of one {@link LockClient#acquireAll} or {@link LockClient#acquireSome}. It counts as
 * lost when any of them is. Close it even then, because the others stay held to protect the work
 * while it stops.
 */
public interface MultiLock extends Held {
  /** Returns the locks, sorted by key or in the order of a pool's list. */
  List<Lock> locks();

  /** Returns the fencing token of one of the keys. */
  long token(String key);
}
