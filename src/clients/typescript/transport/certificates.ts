/**
 * Extracts the certificates from a CA's text, which environment files and templates often reformat. All client
 * libraries share the cases in test/conformance/rules/certificates.json.
 */

const block = /-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----([^-]*)-----END \1-----/g;
/** An escaped line break does not end it, because it may be within a certificate. */
const comment = /#[^\r\n]*/g;
const spacing = /\\+[nr]|[ \t\n\v\f\r\u00a0]/g;
const base64 = /^[A-Za-z0-9+/=]+$/;

/** Returns each certificate as a well-formed PEM block. Does not check that it is valid X.509. */
export function extractCertificates(text: string): string[] {
  return [...text.replace(comment, "#").matchAll(block)].flatMap(([, label, content = ""]) => {
    const body = content.replace(spacing, "");
    // Dropping other characters too would trust a certificate that is commented out.
    if (!base64.test(body)) return [];
    return `-----BEGIN ${label}-----\n${body.replace(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
  });
}
