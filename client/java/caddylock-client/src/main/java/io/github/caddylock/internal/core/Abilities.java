package io.github.caddylock.internal.core;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** The question what the server behind one connection can do, and its answer. */
final class Abilities {
  static final String MONITOR = "monitor";
  static final String NOTE = "note";
  static final String OFFER = "offer";
  static final String OUTCOME = "outcome";
  static final String POOLS = "pools";

  final long tag;
  final long askedAt;

  /** These timers fire at the answer, and when the connection closes. */
  final Set<Timer> waiting = new LinkedHashSet<>();

  private List<String> names;

  Abilities(long tag, long askedAt) {
    this.tag = tag;
    this.askedAt = askedAt;
  }

  boolean areKnown() {
    return names != null;
  }

  boolean include(String name) {
    return areKnown() && names.contains(name);
  }

  /** Keeps the answer. An older server refuses the question, and so names nothing. */
  void learn(Reply answer) {
    names = answer.kind == 'F' ? List.of(answer.key.split(" ")) : List.of();
    wakeWaiting();
  }

  void wakeWaiting() {
    waiting.forEach(timer -> timer.after(0));
  }
}
