export * from "../../proto/errors.ts";
