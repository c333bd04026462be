package io.github.caddylock.internal.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PemTest {
  @TempDir Path directory;

  /** The older form of a key is the rest of its PKCS #8 form after a header. */
  @ParameterizedTest
  @CsvSource({
    "EC,256,'',0",
    "EC,256,'EC ',28",
    "EC,384,'EC ',25",
    "RSA,1024,'',0",
    "RSA,1024,'RSA ',26",
    "Ed25519,255,'',0"
  })
  void readsEachFormAndNoticesTheWrongKey(String algorithm, int bits, String label, int header)
      throws Exception {
    KeyPairGenerator generator = KeyPairGenerator.getInstance(algorithm);
    generator.initialize(bits);
    KeyPair pair = generator.generateKeyPair();
    byte[] der = pair.getPrivate().getEncoded();
    Path file =
        write(
            label,
            Base64.getMimeEncoder().encodeToString(Arrays.copyOfRange(der, header, der.length)));
    assertEquals(pair.getPrivate(), Pem.privateKey(file, pair.getPublic()));
    assertThatThrownBy(() -> Pem.privateKey(file, generator.generateKeyPair().getPublic()))
        .hasMessageContaining("does not match");
  }

  @Test
  void explainsUnusableFiles() {
    assertThatThrownBy(() -> Pem.privateKey(write("ENCRYPTED ", "AAAA"), null))
        .hasMessageContaining("decrypt");
    assertThatThrownBy(() -> Pem.privateKey(write("RSA ", "Proc-Type: 4,ENCRYPTED"), null))
        .hasMessageContaining("decrypt");
    assertThatThrownBy(() -> Pem.certificates(write("", "AAAA")))
        .hasMessageContaining("has no certificate");
  }

  @Test
  void aReadableKeyGetsAWarningAndAReplaceableOneIsRejected() throws IOException {
    Path file =
        Files.setPosixFilePermissions(write("", ""), PosixFilePermissions.fromString("rw-r--r--"));
    List<String> warnings = new ArrayList<>();
    SecretFile.check(file, warnings::add);
    assertThat(warnings).singleElement().asString().contains("can read");
    Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxrwxrwx"));
    assertThatThrownBy(() -> SecretFile.check(file, warnings::add))
        .hasMessageContaining("can replace");
  }

  private Path write(String label, String body) throws IOException {
    String text =
        "Comment\r\n-----BEGIN %1$sPRIVATE KEY-----\r\n%2$s\r\n-----END %1$sPRIVATE KEY-----";
    return Files.writeString(directory.resolve("key.pem"), text.formatted(label, body));
  }
}
