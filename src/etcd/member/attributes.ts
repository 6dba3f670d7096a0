/**
 * The name and client URLs that a member publishes, stored as JSON in its replicated record.
 *
 * @module
 */

/** What a member publishes about itself when it starts. */
export interface MemberAttributes {
  /** Member name. */
  readonly name: string;
  /** Advertised client URLs. */
  readonly clientUrls: readonly string[];
}

/** Encodes attributes as a member's `metadata`. Equal attributes have equal encodings. */
export function encodeAttributes({ name, clientUrls }: MemberAttributes): string {
  return JSON.stringify({ name, clientUrls });
}

/** Decodes a member's `metadata`. Returns undefined if it is absent or has another format. */
export function decodeAttributes(metadata: string | undefined): MemberAttributes | undefined {
  try {
    const { name, clientUrls } = JSON.parse(metadata ?? "{}");
    const isValid = Array.isArray(clientUrls) &&
      [name, ...clientUrls].every((text) => typeof text === "string");
    return isValid ? { name, clientUrls } : undefined;
  } catch {
    return undefined;
  }
}
