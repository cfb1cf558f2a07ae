<?php

use AsyncAws\Core\HttpClient\AwsHttpClientFactory;
use AsyncAws\Core\Result;
use AsyncAws\Sqs\Exception\QueueDoesNotExistException;
use AsyncAws\Sqs\SqsClient;
use Symfony\Component\HttpClient\MockHttpClient;
use Symfony\Component\HttpClient\Response\MockResponse;

require $argv[1];
require __DIR__.'/../../../examples/hooks/SendInTransaction.php';

function send(SqsClient $sqs, string $body, ?string $url = null): void
{
    $url ??= getenv('QUEUE_URL');
    $sqs->sendMessage(['QueueUrl' => $url, 'MessageBody' => $body])->getMessageId();
    $sqs->sendMessageBatch(['QueueUrl' => $url, 'Entries' => [['Id' => 'a', 'MessageBody' => "$body in a batch"]]]);
}

function expect(mixed $expected, mixed $actual): void
{
    if ($actual !== $expected) {
        throw new AssertionError('Expected '.json_encode($expected).', but got '.json_encode($actual).'.');
    }
}

$pdo = new PDO('pgsql:');
$http = new SendInTransaction(AwsHttpClientFactory::createRetryableClient(), fn () => $pdo);
$sqs = new SqsClient(['endpoint' => getenv('AWS_ENDPOINT_URL')], null, $http);

$pdo->beginTransaction();
send($sqs, 'rolled back');
$pdo->rollBack();

$pdo->beginTransaction();
try {
    send($sqs, 'refused', 'missing');
} catch (QueueDoesNotExistException) {
    echo "no such queue\n";
}
send($sqs, 'committed ✓');
$pdo->commit();

send($sqs, 'outside');

// Waiting works for a send alone, and for sends together with a request that uses HTTP.
$queue = ['QueueUrl' => getenv('QUEUE_URL')];
$pdo->beginTransaction();
expect(true, $sqs->sendMessage($queue + ['MessageBody' => 'resolved'])->resolve(30));
foreach ([false, true] as $downloadBody) {
    $results = [$sqs->getQueueAttributes($queue), $sqs->sendMessage($queue + ['MessageBody' => 'awaited'])];
    expect(2, iterator_count(Result::wait($results, 30, $downloadBody)));
    expect(md5('awaited'), $results[1]->getMd5OfMessageBody());
}
try {
    $sqs->sendMessage(['QueueUrl' => 'missing', 'MessageBody' => 'refused'])->resolve(30);
    throw new AssertionError('Expected the error for a missing queue.');
} catch (QueueDoesNotExistException) {
}
$pdo->commit();

// Outside a transaction, the guide's client retries.
$flaky = new MockHttpClient([new MockResponse('', ['http_code' => 503]), new MockResponse('{"MessageId":"second"}')]);
$retrying = new SendInTransaction(AwsHttpClientFactory::createRetryableClient($flaky), fn () => $pdo);
$client = new SqsClient($sqs->getConfiguration(), null, $retrying);
expect('second', $client->sendMessage($queue + ['MessageBody' => 'retried'])->getMessageId());

$pdo->exec('begin read only');
try {
    send($sqs, 'read only');
} catch (PDOException $error) {
    echo $error->getMessage(), "\n";
}
try {
    $http->request('POST', getenv('QUEUE_URL'), ['body' => 'Action=SendMessage&MessageBody=query']);
} catch (LogicException $error) {
    echo $error->getMessage(), "\n";
}
