package io.github.caddylock.internal.config;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyException;
import java.security.KeyFactory;
import java.security.NoSuchAlgorithmException;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads certificates and private keys from PEM files, which may hold both. */
final class Pem {
  private static final Pattern CERTIFICATE =
      Pattern.compile("-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----");
  private static final Pattern KEY =
      Pattern.compile("(?s)-----BEGIN (\\w+ )?PRIVATE KEY-----(.*?)-----END");
  private static final int INTEGER = 0x02;
  private static final int OCTET_STRING = 0x04;
  private static final int SEQUENCE = 0x30;
  private static final int LONG_FORM = 0x80;

  private Pem() {}

  static Certificate[] certificates(Path file) throws IOException, GeneralSecurityException {
    return parseCertificates(Files.readString(file, ISO_8859_1), file.toString());
  }

  /** Reads the text of a PEM file in base64. */
  static Certificate[] decodeCertificates(String data) throws GeneralSecurityException {
    try {
      String text = new String(Base64.getMimeDecoder().decode(data), ISO_8859_1);
      return parseCertificates(text, "the decoded text");
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      throw new GeneralSecurityException(
          "LOCK_TLS_CA_DATA is not a PEM file in base64; copy its whole value from client.env", e);
    }
  }

  private static Certificate[] parseCertificates(String text, String source)
      throws GeneralSecurityException {
    List<Certificate> found = new ArrayList<>();
    CertificateFactory factory = CertificateFactory.getInstance("X.509");
    for (Matcher block = CERTIFICATE.matcher(text); block.find(); ) {
      try {
        found.add(
            factory.generateCertificate(
                new ByteArrayInputStream(block.group().getBytes(ISO_8859_1))));
      } catch (GeneralSecurityException e) {
        throw new GeneralSecurityException(source + " has a damaged certificate", e);
      }
    }
    if (found.isEmpty()) {
      throw new GeneralSecurityException(source + " has no certificate in PEM form");
    }
    return found.toArray(Certificate[]::new);
  }

  /** Reads the counterpart of a public key, in PKCS #8, SEC 1 or PKCS #1. */
  static PrivateKey privateKey(Path file, PublicKey publicKey) throws IOException, KeyException {
    Matcher block = KEY.matcher(Files.readString(file, ISO_8859_1));
    if (!block.find()) {
      throw new KeyException(file + " has no private key in PEM form");
    }
    if (block.group().contains("ENCRYPTED")) {
      throw new KeyException(
          file + " is encrypted; decrypt it with openssl pkey, or pass an SSLContext");
    }
    try {
      byte[] der = Base64.getMimeDecoder().decode(block.group(2));
      if (block.group(1) != null) {
        // The JDK reads only PKCS #8, which wraps the older forms with a version and an algorithm.
        der =
            element(
                SEQUENCE,
                element(INTEGER, new byte[1]),
                algorithmOf(publicKey),
                element(OCTET_STRING, der));
      }
      PrivateKey key =
          KeyFactory.getInstance(publicKey.getAlgorithm())
              .generatePrivate(new PKCS8EncodedKeySpec(der));
      checkPair(key, publicKey);
      return key;
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      if (e instanceof NoSuchAlgorithmException && Tls.lacksCurves()) {
        throw new KeyException("cannot read " + file + ", because " + Tls.NO_CURVES, e);
      }
      throw new KeyException(file + " is damaged or does not match the client certificate", e);
    }
  }

  private static void checkPair(PrivateKey key, PublicKey publicKey)
      throws GeneralSecurityException {
    Signature signature =
        Signature.getInstance(
            switch (key.getAlgorithm()) {
              case "EC" -> "SHA256withECDSA";
              case "RSA" -> "SHA256withRSA";
              default -> key.getAlgorithm();
            });
    signature.initSign(key);
    signature.update((byte) 0);
    byte[] signed = signature.sign();
    signature.initVerify(publicKey);
    signature.update((byte) 0);
    if (!signature.verify(signed)) {
      throw new KeyException("the keys are not a pair");
    }
  }

  /**
   * Returns the first element of the key's DER sequence. For RSA and named curves its length takes
   * one byte.
   */
  private static byte[] algorithmOf(PublicKey key) {
    byte[] der = key.getEncoded();
    int start = 2 + ((der[1] & LONG_FORM) == 0 ? 0 : der[1] & (LONG_FORM - 1));
    return Arrays.copyOfRange(der, start, start + 2 + der[start + 1]);
  }

  private static byte[] element(int type, byte[]... parts) {
    int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
    ByteArrayOutputStream der = new ByteArrayOutputStream();
    der.write(type);
    if (length > 0xff) {
      der.write(LONG_FORM | 2);
      der.write(length >> 8);
    } else if (length >= LONG_FORM) {
      der.write(LONG_FORM | 1);
    }
    der.write(length);
    Arrays.stream(parts).forEach(der::writeBytes);
    return der.toByteArray();
  }
}
