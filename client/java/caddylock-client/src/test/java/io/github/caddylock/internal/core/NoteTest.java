package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.Holder;
import io.github.caddylock.LockTimeoutException;
import io.github.caddylock.election.Election;
import java.lang.reflect.RecordComponent;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class NoteTest extends ScriptedFixture {
  @Test
  void aNoteThatCannotBeSentUnchangedIsRejected() {
    String longest = "é".repeat(256);
    assertThat(DEFAULTS.withNote(longest)).isNotEqualTo(DEFAULTS);
    for (String note : List.of(longest + "x", "a\nb", "a\r", "\0", "🔒".substring(1))) {
      assertThatIllegalArgumentException()
          .isThrownBy(() -> DEFAULTS.withNote(note))
          .withMessageStartingWith("the note ");
      assertThatIllegalArgumentException()
          .isThrownBy(() -> Election.builder(locks, "k").note(note));
    }
  }

  @Test
  void anEmptyNoteIsNotSent() {
    locks.acquireAsync("k", DEFAULTS.withNote(""));
    assertThat(network.requests).containsExactly("A 30 0 k");
  }

  @Test
  void aTimeoutHasTheNoteAndEscapesItInItsMessage() {
    network.server =
        Map.of("A 30 try k", "T# k", "K 0 who k", "W#+note=%1B\"%C3%A9\"+left=3 7 1 5 ops k")::get;
    var timeout =
        assertThrows(LockTimeoutException.class, () -> locks.acquire("k", DEFAULTS.withoutWait()));
    assertThat(timeout.note()).isEqualTo("\033\"é\"");
    assertThat(timeout).hasMessageEndingWith("held by ops for 5 s, note: \"\\u001b\\\"é\\\"\"");
  }

  /** The check of the API accepts a new component, although it breaks every record pattern. */
  @Test
  void holderKeepsItsComponents() {
    assertThat(Holder.class.getRecordComponents())
        .extracting(RecordComponent::getName)
        .containsExactly("name", "token", "holders", "age");
  }
}
