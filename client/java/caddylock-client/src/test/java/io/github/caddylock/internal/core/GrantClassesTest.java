package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.LockEvent;
import io.github.caddylock.LockLostException.Reason;
import java.lang.System.Logger.Level;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A class whose first use meets a full heap stays unusable. */
class GrantClassesTest {
  @Test
  void theFirstGrantLoadsTheEnumsThatALossNeeds() throws Exception {
    List<Class<?>> loaded = new ArrayList<>();
    URL[] client = {Grant.class.getProtectionDomain().getCodeSource().getLocation()};
    try (URLClassLoader fresh =
        new URLClassLoader(client, null) {
          @Override
          public Class<?> loadClass(String name) throws ClassNotFoundException {
            Class<?> found = super.loadClass(name);
            loaded.add(found);
            return found;
          }
        }) {
      Class.forName(Grant.class.getName(), true, fresh);
    }
    assertThat(loaded)
        .extracting(Class::getName)
        .contains(Reason.class.getName(), LockEvent.Kind.class.getName(), Level.class.getName());
  }
}
