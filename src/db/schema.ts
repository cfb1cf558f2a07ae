/**
 * The tables that TypeScript reads without an SQL function. Only SQL functions change queues and messages. TypeScript
 * writes the settings (`storeSettings`) and what the installer records.
 */
export interface Database {
  'trunkline.queues': QueuesTable;
  'trunkline.access_keys': AccessKeysTable;
}

interface QueuesTable {
  /** bigint, which pg gives as text */
  id: string;
  account_id: string;
  name: string;
  forwards_to: string | null;
  moves_from: string | null;
}

interface AccessKeysTable {
  access_key_id: string;
  account_id: string;
  user_name: string;
  encrypted_secret: Buffer;
  policy: string;
  is_enabled: boolean;
  created_at: Date;
  last_used_at: Date | null;
}
