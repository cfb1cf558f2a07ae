import type { Config } from '../config/config.ts';

/** Returns what a server says to the person who started it: where it listens, and a first command to try. */
export function startupBanner({ access, baseUrl, region }: Config, url: string): string {
  const isOpen = access.isOpenWithoutKeys && access.rootKey === undefined;
  const [id, secret] = isOpen ? ['any', 'any'] : ['<access key id>', '<secret>'];
  return [
    `Trunkline listens on ${url}.`,
    isOpen
      ? 'Without access keys (`trunkline keys create <user>`), it accepts requests of everybody who can reach it. Try:'
      : 'It accepts requests that are signed with an access key (`trunkline keys create <user>`). Try:',
    `  AWS_ACCESS_KEY_ID=${id} AWS_SECRET_ACCESS_KEY=${secret} aws --endpoint-url ${baseUrl ?? url} --region ${region} sqs create-queue --queue-name first`,
  ].join('\n');
}
