import * as fc from 'fast-check';

// Every run tries the same cases, so a failure is reproducible. TEST_SEED selects others.
fc.configureGlobal({ seed: Number(process.env.TEST_SEED || 1) });
