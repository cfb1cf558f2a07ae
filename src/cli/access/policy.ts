import { isIP } from 'node:net';
import type { Argv } from 'yargs';
import type { Resource } from '../../access/access.ts';
import { explainAccess } from '../../access/explain-access.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { remark, report } from '../terminal/output.ts';

/** The commands about policies. */
export function policyCommands(parser: Argv<{ json: boolean }>) {
  return parser
    .command(
      'explain',
      'Tell whether a request would be allowed, and by which statement',
      (options) =>
        options
          .options({
            key: {
              type: 'string',
              describe: 'An access key id; without it, the request has no signature',
            },
            action: { type: 'string', demandOption: true, describe: 'Such as SendMessage' },
            queue: { type: 'string', demandOption: true, describe: 'The name of the queue' },
            account: {
              type: 'string',
              describe: 'The account of the queue; by default that of the key, or of the server',
            },
            ip: { type: 'string', default: '127.0.0.1', describe: 'Where the request comes from' },
            tls: { type: 'boolean', default: false, describe: 'The request comes through TLS' },
          })
          .example('$0 policy explain --key <id> --action SendMessage --queue orders', ''),
      ({ key: accessKeyId, queue, account, action, ip, tls, json }) =>
        withDatabases('main', async ({ config, keys, databases }) => {
          if (isIP(ip) === 0) {
            throw new CommandError(`${ip} is not an IP address.`);
          }
          const key = accessKeyId === undefined ? undefined : await keys.find(accessKeyId);
          const address = {
            accountId: account ?? key?.accountId ?? config.accountId,
            name: queue,
          };
          const found: Resource | undefined = await databases.findQueue(address);
          if (found === undefined) {
            remark(
              `The account ${address.accountId} has no queue ${queue}, so no queue policy applies.`,
            );
          }
          const origin = { sourceIp: ip, isSecure: tls, userAgent: undefined };
          const { isAllowed, policy, statement, explanation, warnings } = await explainAccess(
            { accessKeyId, action, queue: found ?? address, origin },
            { config, keys },
          );
          report(
            json,
            {
              isAllowed,
              policy,
              statement: statement?.label,
              ...(warnings.length > 0 && { warnings }),
            },
            [explanation, ...warnings].join('\n'),
          );
        }),
    )
    .demandCommand(1, 'Specify a subcommand.');
}
