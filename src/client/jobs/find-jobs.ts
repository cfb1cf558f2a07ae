export const findJobsStatement = `
select coalesce(json_agg(job), '[]')::text as result
from trunkline._find_jobs(
  $1::text, string_to_array($2::text, ',')::uuid[], $3::text::boolean, $4::text::boolean
) as job`;

/** What `_find_jobs` returns. */
export interface FoundJob {
  index: number;
  state: string;
  hasFailed: boolean | null;
  lastError: string | null;
  result: string | null;
  progress: string | null;
}
