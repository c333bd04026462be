package io.github.caddylock.internal.core;

import static io.github.caddylock.Failures.raise;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** What a reactor does about a step that fails. */
class ReactorTest {
  private final ScriptedNetwork network = new ScriptedNetwork();
  private final Error full = new OutOfMemoryError();
  private final List<String> seen = new ArrayList<>();

  @Test
  void aLackOfMemoryInRunCallsForARecovery() {
    assertDamages(() -> network.run(() -> raise(full)));
  }

  @Test
  void aWrappedLackOfMemoryInGetCallsForARecovery() {
    assertDamages(() -> network.get(() -> raise(new InternalError(full))));
  }

  @Test
  void aLackOfMemoryAtTheEndOfAStepCallsForARecovery() {
    assertDamages(() -> network.run(() -> new Timer(network, () -> raise(full)).after(0)));
  }

  @Test
  void aDeferredActionThatFailsStopsNoOther() {
    Runnable step =
        () -> {
          network.afterUnlock(() -> raise(full));
          network.afterUnlock(() -> seen.add("second"));
        };
    assertThrows(OutOfMemoryError.class, () -> network.run(step));
    assertThat(seen).containsExactly("second");
  }

  @Test
  void aCallThatARecoveryHasFailedIgnoresALateResult() {
    Outcome<String> call = network.track((value, failure) -> seen.add(value));
    network.failCallers(IllegalStateException::new);
    call.accept("late", null);
    assertThat(seen).containsExactly((String) null);
  }

  @Test
  void aCallWhoseResultRanOutOfMemoryIsFailedByTheRecovery() {
    Outcome<String> call =
        network.track((value, failure) -> seen.add(failure == null ? raise(full) : "failed"));
    assertThrows(OutOfMemoryError.class, () -> call.accept("result", null));
    network.failCallers(IllegalStateException::new);
    assertThat(seen).containsExactly("failed");
  }

  private void assertDamages(Executable step) {
    assertThrows(VirtualMachineError.class, step);
    assertThat(network.damaged).isTrue();
  }
}
