// Without this file, Vitest would use the configuration of the repository around it.
export default {};
