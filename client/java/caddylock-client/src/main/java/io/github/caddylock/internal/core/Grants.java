package io.github.caddylock.internal.core;

import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** The grants whose leases a client looks after, by key. */
final class Grants {
  private final Map<String, Set<Grant>> byKey = new LinkedHashMap<>();

  void add(Grant grant) {
    byKey.computeIfAbsent(grant.key(), key -> new LinkedHashSet<>(2)).add(grant);
  }

  void remove(Grant grant) {
    Set<Grant> holders = byKey.get(grant.key());
    holders.remove(grant);
    if (holders.isEmpty()) {
      byKey.remove(grant.key());
    }
  }

  /** Returns a copy, so that the caller may end the grants. */
  List<Grant> all() {
    return byKey.values().stream().flatMap(Set::stream).toList();
  }

  boolean has(String key, long token) {
    return of(key).stream().anyMatch(grant -> grant.token() == token);
  }

  private Set<Grant> of(String key) {
    return byKey.getOrDefault(key, Set.of());
  }
}
