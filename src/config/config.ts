import { cleanEnv, str } from 'envalid';
import type { OperatorLimits } from '../sqs/limits.ts';
import { type AccessSettings, accessSettings } from './access-settings.ts';
import { type DatabaseConfig, databaseSettings } from './database-settings.ts';
import { readSecretFiles, secretFileNames } from './secret-files.ts';
import {
  accessKeyId,
  accountId,
  addressRanges,
  bothOrNone,
  ConfigError,
  encryptionKey,
  flag,
  hostName,
  httpUrl,
  inFlightLimit,
  integerBetween,
  isLoopback,
  oneOf,
  operatorLimits,
  postgresUrl,
  purgeCooldown,
  pushSecrets,
  region,
  requestLimit,
  secretAccessKey,
  share,
} from './setting-values.ts';

/** Everything that can be set from outside. docs/reference/configuration.md has the table. */
export interface GivenConfig extends ProcessConfig, GivenSettings {}

/** The configuration in effect: what was given, completed with the settings that the database stores. */
export interface Config extends ProcessConfig, StoredSettings {}

interface ProcessConfig extends DatabaseConfig {
  host: string;
  port: number;
  /** Server processes that share the port. */
  workerCount: number;
  databaseWaitMs: number;
  /** Of each server process. */
  poolSize: number;
  /** After this time the database ends a statement of a request. */
  statementTimeoutMs: number;
  /** Of the embedded PostgreSQL. */
  dataDirectory: string;
  /** Whether the server uses a temporary database, whatever the other settings say. */
  isEphemeral: boolean;
  baseUrl: string | undefined;
  deletedNameCooldownSeconds: number;
  access: AccessSettings;
  /** Proxies whose X-Forwarded headers are believed: IP addresses and ranges. */
  trustedProxies: readonly string[];
  requestLimits: RequestLimits;
  /** Connections of clients, of each server process. */
  connectionLimit: number;
  /** It should exceed the idle timeouts of clients and proxies, so that they hang up first. */
  keepAliveTimeoutMs: number;
  /** Undefined: no metrics, and no port for them. */
  admin:
    | (AdminAddress & {
        metricsQueueLimit: number;
        /** Whether the console may need no access key. Its port may be open to more than that for queues. */
        isOpenWithoutKeys: boolean;
      })
    | undefined;
  /** The console, on the port for metrics. */
  console: (typeof consoleModes)[number];
  /** Undefined: plain HTTP. */
  certificateFiles: CertificateFiles | undefined;
  /** Queues to create and change at the start. */
  queuesFile: string | undefined;
  /** The key with which `trunkline push` signs its requests. */
  pushSecrets: Buffer[] | undefined;
  logLevel: string;
  /** The share of the requests that have a line in the log. */
  requestLogShare: number;
  /** Variables that look like settings and have no effect, such as misspelled ones. */
  unknownSettings: readonly string[];
}

export interface AdminAddress {
  host: string;
  port: number;
  /** The URL to print, if the port is published under another address. */
  url?: string | undefined;
}

/** Both in PEM. */
export interface CertificateFiles {
  /** The certificate, and those between it and the root. */
  certFile: string;
  /** Its private key. */
  keyFile: string;
}

/** Undefined: no limit. */
export interface RequestLimit {
  requestsPerSecond: number | undefined;
  activeRequests: number | undefined;
}

/** What each address, and each access key, may ask of this server process. */
export interface RequestLimits {
  address: RequestLimit;
  accessKey: RequestLimit;
}

/** The settings in `trunkline.settings`, which every server, command and SQL caller of a database shares. */
export interface StoredSettings {
  accountId: string;
  region: string;
  /** Whether an operator ever chose the region. */
  isRegionExplicit: boolean;
  /** How many messages of a queue may be in flight, by queue type. */
  inFlightLimits: { standard: number; fifo: number };
  limits: OperatorLimits;
  /** The time that must pass between two purges of a queue. */
  purgeCooldownSeconds: number;
}

export type Optional<Values> = { [Name in keyof Values]?: Values[Name] | undefined };

/** What an operator set explicitly. Anything undefined keeps its stored value. */
export type GivenSettings = Optional<
  Pick<StoredSettings, 'accountId' | 'region' | 'isRegionExplicit' | 'purgeCooldownSeconds'> & {
    inFlightLimits: Optional<StoredSettings['inFlightLimits']>;
    limits: Optional<OperatorLimits>;
  }
>;

/** What Kubernetes adds to the environment of a container when there is a service named trunkline. */
const ofKubernetes = /_SERVICE_(HOST|PORT)|_PORT(_\d+_|$)/;

const consoleModes = ['on', 'read-only', 'off'] as const;
const logLevels = ['fatal', 'error', 'warn', 'info', 'debug', 'trace', 'silent'] as const;

/**
 * Reads the settings from the environment.
 *
 * @throws {ConfigError} naming every wrong setting
 */
export function readConfig(environment: NodeJS.ProcessEnv): GivenConfig {
  // Compose files pass a setting without a value as an empty one.
  const set = Object.fromEntries(
    Object.entries(environment).filter(([, value]) => value !== undefined && value !== ''),
  );
  const given = { ...set, ...readSecretFiles(set) };
  const settings = cleanEnv(
    given,
    {
      HOST: hostName({ default: '127.0.0.1' }),
      PORT: integerBetween(0, 65_535)({ default: 9324 }),
      TRUNKLINE_WORKERS: integerBetween(1, 64)({ default: 1 }),
      DATABASE_URL: postgresUrl({ default: undefined }),
      TRUNKLINE_DIRECT_DATABASE_URL: postgresUrl({ default: undefined }),
      TRUNKLINE_DATABASE_WAIT_SECONDS: integerBetween(0, 3_600)({ default: 30 }),
      TRUNKLINE_POOL_SIZE: integerBetween(1, 1_000)({ default: 10 }),
      TRUNKLINE_STATEMENT_TIMEOUT_SECONDS: integerBetween(1, 3_600)({ default: 10 }),
      TRUNKLINE_DATA_DIR: str({ default: '.trunkline' }),
      TRUNKLINE_EPHEMERAL: flag({ default: false }),
      TRUNKLINE_BASE_URL: httpUrl({ default: undefined }),
      TRUNKLINE_ACCOUNT_ID: accountId({ default: undefined }),
      TRUNKLINE_REGION: region({ default: undefined }),
      TRUNKLINE_ALLOW_ANONYMOUS: flag({ default: false }),
      TRUNKLINE_ROOT_ACCESS_KEY_ID: accessKeyId({ default: undefined }),
      TRUNKLINE_ROOT_SECRET_ACCESS_KEY: secretAccessKey({ default: undefined }),
      TRUNKLINE_ENCRYPTION_KEY: encryptionKey({ default: undefined }),
      TRUNKLINE_PREVIOUS_ENCRYPTION_KEY: encryptionKey({ default: undefined }),
      TRUNKLINE_TRUSTED_PROXIES: addressRanges({ default: undefined }),
      TRUNKLINE_TLS_CERT_FILE: str({ default: undefined }),
      TRUNKLINE_TLS_KEY_FILE: str({ default: undefined }),
      TRUNKLINE_CONNECTION_LIMIT: integerBetween(1, 1_000_000)({ default: 20_000 }),
      TRUNKLINE_KEEP_ALIVE_SECONDS: integerBetween(1, 86_400)({ default: 75 }),
      TRUNKLINE_ADDRESS_REQUESTS_PER_SECOND: requestLimit({ default: undefined }),
      TRUNKLINE_ADDRESS_ACTIVE_REQUESTS: requestLimit({ default: undefined }),
      TRUNKLINE_ACCESS_KEY_REQUESTS_PER_SECOND: requestLimit({ default: undefined }),
      TRUNKLINE_ACCESS_KEY_ACTIVE_REQUESTS: requestLimit({ default: undefined }),
      TRUNKLINE_ADMIN_URL: httpUrl({ default: undefined }),
      TRUNKLINE_ADMIN_HOST: hostName({ default: '127.0.0.1' }),
      TRUNKLINE_ADMIN_PORT: integerBetween(0, 65_535)({ default: undefined }),
      TRUNKLINE_CONSOLE: oneOf(consoleModes)({ default: 'on' }),
      TRUNKLINE_METRICS_QUEUE_LIMIT: integerBetween(0, 1_000)({ default: 100 }),
      TRUNKLINE_DELETED_NAME_COOLDOWN_SECONDS: integerBetween(0, 60)({ default: 0 }),
      TRUNKLINE_PURGE_COOLDOWN_SECONDS: purgeCooldown,
      TRUNKLINE_IN_FLIGHT_LIMIT_STANDARD: inFlightLimit,
      TRUNKLINE_IN_FLIGHT_LIMIT_FIFO: inFlightLimit,
      TRUNKLINE_DELAY_LIMIT_SECONDS: operatorLimits.delaySeconds,
      TRUNKLINE_VISIBILITY_TIMEOUT_LIMIT_SECONDS: operatorLimits.visibilityTimeoutSeconds,
      TRUNKLINE_MESSAGE_SIZE_LIMIT_BYTES: operatorLimits.messageSizeBytes,
      TRUNKLINE_RETENTION_LIMIT_SECONDS: operatorLimits.retentionSeconds,
      TRUNKLINE_QUEUES_FILE: str({ default: undefined }),
      TRUNKLINE_PUSH_SECRET: pushSecrets({ default: undefined }),
      LOG_LEVEL: oneOf(logLevels)({ default: 'info' }),
      TRUNKLINE_REQUEST_LOG: share({ default: 0 }),
    },
    {
      reporter: ({ errors, env }) => {
        const wrong = Object.entries(errors).map(([name, error]) => {
          // A URL may hold a password.
          const setting = /URL$|KEY|SECRET/.test(name) ? name : `${name}=${given[name]}`;
          return `${setting}: ${error?.message}`;
        });
        // envalid takes these as unset, so a secret that is only a line break would select the default.
        const blank = Object.keys(Object(env)).filter((name) => given[name]?.trim() === '');
        wrong.push(...blank.map((name) => `${name}: Contains only whitespace`));
        if (wrong.length > 0) {
          throw new ConfigError(`Invalid settings in the environment:\n  ${wrong.join('\n  ')}`);
        }
      },
    },
  );

  const certificate = bothOrNone(settings, 'TRUNKLINE_TLS_CERT_FILE', 'TRUNKLINE_TLS_KEY_FILE');
  return Object.freeze({
    host: settings.HOST,
    port: settings.PORT,
    workerCount: settings.TRUNKLINE_WORKERS,
    ...databaseSettings(given, settings.DATABASE_URL, settings.TRUNKLINE_DIRECT_DATABASE_URL),
    databaseWaitMs: settings.TRUNKLINE_DATABASE_WAIT_SECONDS * 1000,
    poolSize: settings.TRUNKLINE_POOL_SIZE,
    statementTimeoutMs: settings.TRUNKLINE_STATEMENT_TIMEOUT_SECONDS * 1000,
    dataDirectory: settings.TRUNKLINE_DATA_DIR,
    isEphemeral: settings.TRUNKLINE_EPHEMERAL,
    baseUrl: settings.TRUNKLINE_BASE_URL?.replace(/\/+$/, ''),
    accountId: settings.TRUNKLINE_ACCOUNT_ID,
    region: settings.TRUNKLINE_REGION,
    deletedNameCooldownSeconds: settings.TRUNKLINE_DELETED_NAME_COOLDOWN_SECONDS,
    purgeCooldownSeconds: settings.TRUNKLINE_PURGE_COOLDOWN_SECONDS,
    inFlightLimits: {
      standard: settings.TRUNKLINE_IN_FLIGHT_LIMIT_STANDARD,
      fifo: settings.TRUNKLINE_IN_FLIGHT_LIMIT_FIFO,
    },
    access: accessSettings(settings),
    trustedProxies: settings.TRUNKLINE_TRUSTED_PROXIES ?? [],
    limits: {
      delaySeconds: settings.TRUNKLINE_DELAY_LIMIT_SECONDS,
      visibilityTimeoutSeconds: settings.TRUNKLINE_VISIBILITY_TIMEOUT_LIMIT_SECONDS,
      messageSizeBytes: settings.TRUNKLINE_MESSAGE_SIZE_LIMIT_BYTES,
      retentionSeconds: settings.TRUNKLINE_RETENTION_LIMIT_SECONDS,
    },
    requestLimits: {
      address: {
        requestsPerSecond: settings.TRUNKLINE_ADDRESS_REQUESTS_PER_SECOND,
        activeRequests: settings.TRUNKLINE_ADDRESS_ACTIVE_REQUESTS,
      },
      accessKey: {
        requestsPerSecond: settings.TRUNKLINE_ACCESS_KEY_REQUESTS_PER_SECOND,
        activeRequests: settings.TRUNKLINE_ACCESS_KEY_ACTIVE_REQUESTS,
      },
    },
    connectionLimit: settings.TRUNKLINE_CONNECTION_LIMIT,
    keepAliveTimeoutMs: settings.TRUNKLINE_KEEP_ALIVE_SECONDS * 1000,
    admin:
      settings.TRUNKLINE_ADMIN_PORT === undefined
        ? undefined
        : {
            host: settings.TRUNKLINE_ADMIN_HOST,
            port: settings.TRUNKLINE_ADMIN_PORT,
            url: settings.TRUNKLINE_ADMIN_URL?.replace(/\/+$/, ''),
            metricsQueueLimit: settings.TRUNKLINE_METRICS_QUEUE_LIMIT,
            isOpenWithoutKeys:
              isLoopback(settings.TRUNKLINE_ADMIN_HOST) || settings.TRUNKLINE_ALLOW_ANONYMOUS,
          },
    console: settings.TRUNKLINE_CONSOLE,
    certificateFiles: certificate && { certFile: certificate[0], keyFile: certificate[1] },
    queuesFile: settings.TRUNKLINE_QUEUES_FILE,
    pushSecrets: settings.TRUNKLINE_PUSH_SECRET,
    logLevel: settings.LOG_LEVEL,
    requestLogShare: settings.TRUNKLINE_REQUEST_LOG,
    unknownSettings: Object.keys(set).filter(
      (name) =>
        name.startsWith('TRUNKLINE_') &&
        !ofKubernetes.test(name) &&
        !(name in settings || name === 'TRUNKLINE_DATABASES' || secretFileNames.includes(name)),
    ),
  });
}
