package io.github.caddylock.internal.config;

import static java.nio.charset.StandardCharsets.UTF_16;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.github.caddylock.LockClient;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CredentialsTest {
  private static final String OLD = "old-".repeat(8);
  private static final String NEW = "new-".repeat(8);

  @TempDir Path directory;

  @Test
  void anUnusableFileKeepsTheLastGoodTokenWithOneWarning() throws Exception {
    List<String> warnings = new ArrayList<>();
    Path file = Files.writeString(Files.createTempFile(directory, "token", ""), OLD + "\r\n");
    Reloading<String> token = AccessToken.fromFile(file, warnings::add);
    Files.writeString(file, "new-");
    assertEquals(OLD, token.reload());
    assertEquals(OLD, token.reload());
    assertThat(warnings)
        .singleElement()
        .asString()
        .contains(file.toString())
        .doesNotContain("new-");
    Files.writeString(file, "LOCK_ACCESS_TOKEN=" + NEW, UTF_16);
    assertEquals(NEW, token.reload());
    Files.delete(file);
    assertEquals(NEW, token.reload());
  }

  @Test
  void aTokenInPlaceOfItsFileIsNotPrinted() {
    assertThatThrownBy(
            LockClient.builder().environment(Map.of("LOCK_ACCESS_TOKEN_FILE", OLD))::build)
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessageNotContaining(OLD)
        .hasNoCause();
  }

  @Test
  void withoutFilesTheProgramsDefaultContextIsUsed() throws Exception {
    SSLContext before = SSLContext.getDefault();
    SSLContext own = SSLContext.getInstance("TLS");
    SSLContext.setDefault(own);
    try {
      assertThat(Tls.load(null, null, null, warning -> {})).isSameAs(own);
    } finally {
      SSLContext.setDefault(before);
    }
  }

  @Test
  void equalRandomBytesGiveDifferentIds() {
    assertThat(ClientId.uniqueText(new byte[16])).isNotEqualTo(ClientId.uniqueText(new byte[16]));
  }
}
