<?php

use AsyncAws\Sqs\Exception\QueueDoesNotExistException;
use AsyncAws\Sqs\SqsClient;
use Symfony\Component\HttpClient\HttpClient;

require $argv[1];
require __DIR__.'/../../../examples/hooks/SendInTransaction.php';

function send(SqsClient $sqs, string $body, ?string $url = null): void
{
    $url ??= getenv('QUEUE_URL');
    $sqs->sendMessage(['QueueUrl' => $url, 'MessageBody' => $body])->getMessageId();
    $sqs->sendMessageBatch(['QueueUrl' => $url, 'Entries' => [['Id' => 'a', 'MessageBody' => "$body in a batch"]]]);
}

$pdo = new PDO('pgsql:');
$http = new SendInTransaction(HttpClient::create(), fn () => $pdo);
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
