package io.github.caddylock.internal.core;

import java.lang.System.Logger.Level;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** The grants whose leases a client looks after, by key. */
final class Grants {
  private final Reactor reactor;
  private final Map<String, Set<Grant>> byKey = new LinkedHashMap<>();
  private boolean warned;

  Grants(Reactor reactor) {
    this.reactor = reactor;
  }

  void add(Grant grant) {
    reactor.leasesRun = true;
    byKey.computeIfAbsent(grant.key(), key -> new LinkedHashSet<>(2)).add(grant);
  }

  void remove(Grant grant) {
    Set<Grant> holders = byKey.get(grant.key());
    if (holders == null) {
      return;
    }
    holders.remove(grant);
    if (holders.isEmpty()) {
      byKey.remove(grant.key());
      reactor.leasesRun = !byKey.isEmpty();
    }
  }

  /** Returns a copy, so that the caller may end the grants. */
  List<Grant> all() {
    return byKey.values().stream().flatMap(Set::stream).toList();
  }

  boolean has(String key, long token) {
    return find(key, token) != null;
  }

  /** Returns the grant with this key and token, or null. */
  Grant find(String key, long token) {
    return of(key).stream().filter(grant -> grant.token() == token).findAny().orElse(null);
  }

  /** Reports whether the client's own grants leave no room for an acquire with this limit. */
  boolean exclude(String key, int limit) {
    Set<Grant> own = of(key);
    return !own.isEmpty()
        && (own.size() >= limit || own.stream().anyMatch(grant -> own.size() >= grant.limit()));
  }

  /** Warns once if the current thread may wait for itself. Other threads are only contending. */
  void warnOfOwnWait(String key, int limit) {
    if (!warned
        && exclude(key, limit)
        && of(key).stream().allMatch(grant -> grant.work().mayInclude(Thread.currentThread()))) {
      warned = true;
      reactor.log(
          Level.WARNING,
          "waiting for \""
              + key
              + "\", which this client already holds: locks are not reentrant, so a nested acquire"
              + " waits for itself");
    }
  }

  private Set<Grant> of(String key) {
    return byKey.getOrDefault(key, Set.of());
  }
}
