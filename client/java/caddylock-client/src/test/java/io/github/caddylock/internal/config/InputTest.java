package io.github.caddylock.internal.config;

import static java.time.Duration.ofMillis;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.github.caddylock.LockOptions;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class InputTest {
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "a|a:7301",
        "a:1, b;c d:02|a:1+b:7301+c:7301+d:2",
        "[::1]|[::1]:7301",
        "TCP://a:1/|a:1",
        "a：１|a:1",
        "/run/a b|unix//run/a b",
        "unix:///run/a|unix//run/a",
        "unix//a,b|unix//a,b",
        "unix//a,b:1|unix//a+b:1"
      })
  void addressesAreNormalized(String given, String parsed) {
    assertEquals(parsed, String.join("+", Addresses.parse(List.of(given))));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "a,",
        "7301",
        ":1",
        "a:",
        "::1",
        "[:::]",
        "1.2.3",
        "1.2.3.256",
        "a:1-2",
        "a/b",
        "http://a",
        "me:secret,x@a"
      })
  void badAddressesGetAdvice(String given) {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> Addresses.parse(List.of(given)))
        .withMessageContaining("write")
        .withMessageNotContaining("secret");
  }

  @ParameterizedTest
  @CsvSource({
    "com.example.Main --port 1,Main",
    "/opt/app-1.2.jar x,app-1.2",
    "app/com.example.Main,Main",
    "jdk.compiler/launcher.Main Report.java,Report",
    "/opt/копия.jar,копия",
    "'',java"
  })
  void theDefaultNameComesFromTheLauncher(String command, String name) {
    assertEquals(name, ClientId.programName(command));
  }

  @Test
  void aLongNameFitsTheIdAndKeepsItsEnd() {
    ClientId id =
        ClientId.create("nightly sync of all regions #12", "worker-5d8f7c9b6d-zone-x2k4q.example");
    assertEquals("nightly-sync-_ons-12@worker-5d8f7c_-x2k4q", id.name());
    assertThat(id.text()).hasSize(64);
  }

  @Test
  void aLoneSurrogateInANameCountsAsAReplacementCharacter() {
    assertEquals("job-9be7a8", ClientId.create("job" + Character.MIN_SURROGATE, "").name());
  }

  @Test
  void aValueIsFoundInAnEnvironmentFile() {
    assertEquals("x y", Text.value("LOCK_NAME", "A=1\r\nexport LOCK_NAME='x y'\r\n"));
  }

  @Test
  void optionsRoundUpToMilliseconds() {
    LockOptions options = LockOptions.defaults();
    assertThat(options.withWait(Duration.ofNanos(1)))
        .isEqualTo(options.withWait(ofMillis(1)))
        .isNotEqualTo(options);
  }
}
