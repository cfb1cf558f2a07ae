x-retries: &retries
  RedrivePolicy: { deadLetterTargetArn: failed, maxReceiveCount: 5 }

queues:
  billing: { attributes: *retries }
  mail: { attributes: *retries, limits: { maxPerSecond: 5, maxInFlightPerGroup: 2 } }
  totals: { attributes: *retries }
  reports: { attributes: *retries }
  failed: {}

topics:
  order-placed:
    subscriptions: [billing]

schedules:
  nightly-report:
    queueName: reports
    cron: "0 3 * * *"
    timeZone: Europe/Berlin
    messageBody: sales
