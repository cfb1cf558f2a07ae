export { isOverridden, markOriginalMethods } from '../shared/overridden-methods.ts';
