package io.github.caddylock.nestedloss;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;

/** One row of the table: a program with two nested blocks, and what happens to its locks. */
record Case(Wait waits, End end, Order order, Pace pace, Catch catches) {
  /** What an interrupt does to a wait. */
  enum Effect {
    ENDS_IT,
    /** The wait goes on, and clears the interrupt status at least until it ends. */
    IS_HIDDEN,
    NONE
  }

  /** How the inner task waits for its job. {@link Job} has the code of each. */
  enum Wait {
    SLEEP(Effect.ENDS_IT),
    GET(Effect.ENDS_IT),
    JOIN(Effect.IS_HIDDEN),
    SEMAPHORE(Effect.IS_HIDDEN),
    RESTORING_LOOP(Effect.IS_HIDDEN),
    SOCKET(Effect.NONE),
    CHANNEL(Effect.ENDS_IT),
    POLLS_FLAG(Effect.ENDS_IT),
    POLLS_CHECK(Effect.NONE),
    RESTORES_AND_THROWS(Effect.ENDS_IT),
    WRAPS(Effect.ENDS_IT),
    SWALLOWS(Effect.ENDS_IT),
    SWALLOWING_LOOP(Effect.IS_HIDDEN);

    final Effect effect;

    Wait(Effect effect) {
      this.effect = effect;
    }

    /** Reports whether the task neither restores an interrupt nor throws it as it is. */
    boolean dropsInterrupt() {
      return this == WRAPS || this == SWALLOWS || this == SWALLOWING_LOOP;
    }
  }

  /** How the inner task ends. {@code CHECKS} calls {@code check} in a finally clause. */
  enum End {
    RETURNS,
    THROWS_UNCHECKED,
    THROWS_CHECKED,
    CHECKS
  }

  /** What another thread does to the program. */
  enum Event {
    LOSE_OUTER,
    LOSE_INNER,
    LOSE_BOTH,
    PASS_INNER_AT_MOST,
    CLOSE_CLIENT,
    STOP_ELECTION,
    INTERRUPT
  }

  /** The events of one case. */
  enum Order {
    OUTER_INNER(Event.LOSE_OUTER, Event.LOSE_INNER),
    INNER_OUTER(Event.LOSE_INNER, Event.LOSE_OUTER),
    AT_ONCE(Event.LOSE_BOTH),
    OUTER_ONLY(Event.LOSE_OUTER),
    INNER_ONLY(Event.LOSE_INNER),
    CLOSE(Event.CLOSE_CLIENT),
    AT_MOST_OUTER(Event.PASS_INNER_AT_MOST, Event.LOSE_OUTER),
    INNER_STOP(Event.LOSE_INNER, Event.STOP_ELECTION),
    FOREIGN_BOTH(Event.INTERRUPT, Event.LOSE_BOTH);

    final List<Event> events;

    Order(Event... events) {
      this.events = List.of(events);
    }

    boolean endsBothLocksTogether() {
      return events.contains(Event.LOSE_BOTH) || events.contains(Event.CLOSE_CLIENT);
    }
  }

  /** The outcomes of the race between the inner task and the events. */
  enum Pace {
    /** All events come before the task looks at its interrupt. */
    LATE,
    /** The task meets each event at once, but stays in its block until the last. */
    LINGERS,
    /** The task leaves its block as soon as its wait ends. */
    PROMPT
  }

  /** What the outer task catches around the inner block. A narrower clause stops it more often. */
  enum Catch {
    RUNTIME_EXCEPTIONS,
    FAILED_JOBS;

    boolean covers(Exception failure) {
      return this == RUNTIME_EXCEPTIONS
          ? failure instanceof RuntimeException
          : failure instanceof CompletionException || failure instanceof ExecutionException;
    }
  }

  /** Returns every combination whose result does not depend on a race. */
  static List<Case> all() {
    List<Case> cases = new ArrayList<>();
    for (Wait waits : Wait.values()) {
      for (End end : End.values()) {
        for (Order order : Order.values()) {
          for (Pace pace : Pace.values()) {
            for (Catch catches : Catch.values()) {
              cases.add(new Case(waits, end, order, pace, catches));
            }
          }
        }
      }
    }
    // A prompt task would race the second of two interrupts that come together.
    cases.removeIf(each -> each.pace == Pace.PROMPT && each.order.endsBothLocksTogether());
    return cases;
  }

  /** Returns the exception with which the inner task reports a failed job. */
  Exception jobFailure(Exception cause) {
    return end == End.THROWS_CHECKED
        ? new ExecutionException(cause)
        : new CompletionException(cause);
  }
}
