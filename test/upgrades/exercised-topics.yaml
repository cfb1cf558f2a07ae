queues: { declared: {} }
topics:
  declared: { subscriptions: [declared] }
