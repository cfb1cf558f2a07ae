queues: { declared: { limits: { maxInFlight: 10 } } }
schedules:
  declared: { queueName: declared, cron: "0 3 * * *", messageBody: a }
topics:
  declared: { subscriptions: [declared] }
