/** These accept undefined, so that they can come straight from `process.env`. A missing value stops the startup. */
export interface AccessKeyOptions {
  /** The `TRUNKLINE_ENCRYPTION_KEY` with which the access keys were created. */
  encryptionKey: string | undefined;
  /** The former encryption key, while it is being replaced. It may be unset or empty. */
  previousEncryptionKey?: string | undefined;
  /** A key that is not in the database, and may do everything. */
  rootKey?: { accessKeyId: string | undefined; secretAccessKey: string | undefined } | undefined;
}
