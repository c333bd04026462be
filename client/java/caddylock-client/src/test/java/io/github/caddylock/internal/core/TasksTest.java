package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.internal.core.Tasks.Task;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TasksTest {
  private final Tasks tasks = new Tasks();
  private final StringBuilder checked = new StringBuilder();

  /** A small letter adds a task, and its capital removes it. */
  @ParameterizedTest
  @CsvSource({
    "abc, cba",
    "abcA, cb",
    "abcB, ca",
    "abcC, ba",
    "abcBA, c",
    "abcCB, a",
    "abcABC, ''",
    "abcD, cba",
    "abcBAB, c",
    "abcBBA, c",
    "abcdCBC, da",
    "abcBCBA, ''",
    "abcCdC, dba"
  })
  void aSearchChecksTheTasksThatWereAddedAndNotRemoved(String steps, String expected) {
    Map<Character, Task> known = new HashMap<>();
    for (char step : steps.toCharArray()) {
      Task task = known.computeIfAbsent(Character.toLowerCase(step), name -> task(name, false));
      if (Character.isLowerCase(step)) {
        tasks.add(task);
      } else {
        tasks.remove(task);
      }
    }
    assertThat(tasks.findOverdue()).isNull();
    assertThat(checked).hasToString(expected);
  }

  @Test
  void aSearchFindsAnOverdueTaskBetweenHealthyOnes() {
    Task overdue = task('b', true);
    List.of(task('a', false), overdue, task('c', false)).forEach(tasks::add);
    assertThat(tasks.findOverdue()).isSameAs(overdue);
  }

  private Task task(char name, boolean overdue) {
    return new Task() {
      @Override
      protected boolean checkLocks() {
        checked.append(name);
        return overdue;
      }

      @Override
      public void interrupt() {}
    };
  }
}
