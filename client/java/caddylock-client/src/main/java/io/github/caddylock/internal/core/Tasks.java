package io.github.caddylock.internal.core;

/**
 * The tasks that run under a lock and have not been interrupted. A callback normally interrupts
 * them. This list serves when the JVM has no thread or no memory for that, so it allocates nothing.
 */
public final class Tasks {
  /** A running task. */
  public abstract static class Task {
    private Task previous;
    private Task next;

    /** Reports whether one of its locks has ended. The caller holds the reactor's mutex. */
    protected abstract boolean checkLocks();

    /** Interrupts the task once, and removes it from the list. The caller holds no mutex. */
    public abstract void interrupt();
  }

  private Task first;

  /** Adds a task that is not in the list. */
  public synchronized void add(Task task) {
    task.next = first;
    if (first != null) {
      first.previous = task;
    }
    first = task;
  }

  /** Removes a task, if it is in the list. */
  public synchronized void remove(Task task) {
    if (first == task) {
      first = task.next;
    }
    if (task.previous != null) {
      task.previous.next = task.next;
    }
    if (task.next != null) {
      task.next.previous = task.previous;
    }
    task.previous = null;
    task.next = null;
  }

  /** Returns a task that must stop, or null. The caller holds the reactor's mutex. */
  public synchronized Task findOverdue() {
    Task task = first;
    while (task != null && !task.checkLocks()) {
      task = task.next;
    }
    return task;
  }
}
