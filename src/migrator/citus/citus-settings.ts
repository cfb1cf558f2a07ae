export const ddlPropagation = 'citus.enable_ddl_propagation';

/** These keep the schema on one node while it is migrated. Without Citus, nothing reads them. */
export const citusSettings: Record<string, string> = {
  [ddlPropagation]: 'off',
  'citus.use_citus_managed_tables': 'off',
};
