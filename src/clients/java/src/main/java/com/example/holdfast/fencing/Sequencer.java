package com.example.holdfast.fencing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.NoSuchAlgorithmException;
import java.security.PublicKey;
import java.security.Signature;
import java.security.spec.X509EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.zip.CRC32;

/** A parsed sequencer. Its fields are the cluster ID, mode, fencing token, claim ID and name, on separate lines. */
final class Sequencer {
  private static final int LENGTH_MAX = 1_024;
  /** The fields in base64url, and a CRC-32. */
  private static final Pattern PLAIN = Pattern.compile("(hf1\\.([\\w-]+))\\.([0-9a-f]{8})");
  /** The fields in base64url, a key ID and a signature. */
  private static final Pattern SIGNED = Pattern.compile("(hf2\\.([\\w-]+)\\.([0-9a-f]{8}))\\.([\\w-]{86})");
  private static final Pattern FIELDS =
      Pattern.compile("([^\n]+)\n(exclusive|shared|permits)\n(0|[1-9]\\d{0,15})\n[^\n]+\n([^\n]+)");
  private static final Pattern PEM = Pattern.compile("-----BEGIN PUBLIC KEY-----([^-]+)-----END PUBLIC KEY-----");

  final String clusterId;
  final String mode;
  final long fence;
  final String name;

  private Sequencer(Matcher fields) {
    clusterId = fields.group(1);
    mode = fields.group(2);
    fence = Long.parseLong(fields.group(3));
    name = fields.group(4);
  }

  /** Returns an empty value if the text is malformed. Does not verify a signature. */
  static Optional<Sequencer> parse(String text) {
    Matcher parts = (text.startsWith("hf2.") ? SIGNED : PLAIN).matcher(text);
    if (text.length() > LENGTH_MAX || !parts.matches()) {
      return Optional.empty();
    }
    CRC32 checksum = new CRC32();
    checksum.update(parts.group(1).getBytes(UTF_8));
    boolean isIntact = parts.pattern() == SIGNED || checksum.getValue() == Long.parseLong(parts.group(3), 16);
    if (!isIntact || parts.group(2).length() % 4 == 1) {
      return Optional.empty();
    }
    byte[] bytes = Base64.getUrlDecoder().decode(parts.group(2));
    String decoded = new String(bytes, UTF_8);
    Matcher fields = FIELDS.matcher(decoded);
    boolean isValid = Arrays.equals(bytes, decoded.getBytes(UTF_8)) && fields.matches();
    return isValid ? Optional.of(new Sequencer(fields)).filter(parsed -> parsed.fence < 1L << 53) : Optional.empty();
  }

  static boolean isSigned(String text, List<PublicKey> keys) {
    Matcher parts = SIGNED.matcher(text);
    return parts.matches() && keys.stream().anyMatch(key -> verify(key, parts.group(1), parts.group(4)));
  }

  static List<PublicKey> parseKeys(String pem) {
    List<PublicKey> keys = new ArrayList<>();
    try {
      for (Matcher block = PEM.matcher(pem); block.find(); ) {
        byte[] encoded = Base64.getMimeDecoder().decode(block.group(1));
        keys.add(KeyFactory.getInstance("Ed25519").generatePublic(new X509EncodedKeySpec(encoded)));
      }
    } catch (NoSuchAlgorithmException e) {
      throw new UnsupportedOperationException("Signed sequencers need Java 15, or a provider for Ed25519.", e);
    } catch (GeneralSecurityException e) {
      throw new IllegalArgumentException("Not an Ed25519 key. Use the sequencer.pub that `holdfast cert` writes.", e);
    }
    if (keys.isEmpty()) {
      throw new IllegalArgumentException("No PEM public key found. Use the sequencer.pub that `holdfast cert` writes.");
    }
    return keys;
  }

  private static boolean verify(PublicKey key, String message, String signature) {
    try {
      Signature verifier = Signature.getInstance("Ed25519");
      verifier.initVerify(key);
      verifier.update(message.getBytes(UTF_8));
      return verifier.verify(Base64.getUrlDecoder().decode(signature));
    } catch (GeneralSecurityException e) {
      return false;
    }
  }
}
