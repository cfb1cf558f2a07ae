import static java.lang.System.getenv;
import static org.springframework.transaction.support.TransactionSynchronizationManager.registerSynchronization;

import io.awspring.cloud.sqs.operations.SqsTemplate;
import java.net.URI;
import java.util.Map;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionTemplate;
import software.amazon.awssdk.core.SdkBytes;
import software.amazon.awssdk.http.*;
import software.amazon.awssdk.http.apache5.Apache5HttpClient;
import software.amazon.awssdk.services.sqs.SqsClient;
import software.amazon.awssdk.services.sqs.model.*;

public class Sender {
    /** Without autocommit, whatever runs after Spring's commit is lost. */
    static SingleConnectionDataSource connect() {
        var url = "jdbc:postgresql://%s:%s/%s".formatted(getenv("PGHOST"), getenv("PGPORT"), getenv("PGDATABASE"));
        var source = new SingleConnectionDataSource(url, getenv("PGUSER"), getenv("PGPASSWORD"), true);
        source.setAutoCommit(false);
        return source;
    }

    static void send(SqsClient sqs, String url, String body) {
        // This SDK also checks the digest of the attributes.
        var bytes = MessageAttributeValue.builder().dataType("Binary").binaryValue(SdkBytes.fromUtf8String(body));
        sqs.sendMessage(to -> to.queueUrl(url).messageBody(body).messageAttributes(Map.of("bytes", bytes.build())));
        var entry = SendMessageBatchRequestEntry.builder().id("a").messageBody(body + " in a batch");
        sqs.sendMessageBatch(to -> to.queueUrl(url).entries(entry.build()));
    }

    static String failure(Class<? extends RuntimeException> type, Runnable work) {
        try {
            work.run();
        } catch (RuntimeException error) {
            return type.cast(error).getMessage();
        }
        throw new AssertionError("Expected " + type);
    }

    public static void main(String[] arguments) {
        var url = getenv("QUEUE_URL");
        var source = connect();
        var transaction = new TransactionTemplate(new DataSourceTransactionManager(source));
        var jdbc = new JdbcTemplate(source);
        var http = new TransactionalHttpClient(Apache5HttpClient.create(), jdbc);
        var sqs = SqsClient.builder().endpointOverride(URI.create(getenv("AWS_ENDPOINT_URL"))).httpClient(http).build();
        var template = SqsTemplate.newTemplate(TransactionalHttpClient.onCallingThread(sqs));

        transaction.executeWithoutResult(status -> {
            template.send("java", "the template's first send");
            send(sqs, url, "rolled back");
            registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCompletion(int outcome) {
                    template.send("java", "after the rollback");
                }
            });
            status.setRollbackOnly();
        });

        transaction.executeWithoutResult(status -> {
            failure(QueueDoesNotExistException.class, () -> send(sqs, "missing", "refused"));
            System.out.println("no such queue");
            send(sqs, url, "committed ✓");
            template.send("java", "template");
        });
        transaction.executeWithoutResult(status -> registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCommit() {
                template.send("java", "after the commit");
            }
        }));

        send(sqs, url, "outside");

        transaction.executeWithoutResult(status -> {
            jdbc.execute("set transaction read only");
            System.out.println(failure(DataAccessException.class, () -> send(sqs, url, "read only")));
            var post = SdkHttpRequest.builder().method(SdkHttpMethod.POST).uri(URI.create(url)).build();
            var request = HttpExecuteRequest.builder().request(post).build();
            System.out.println(failure(IllegalStateException.class, () -> http.prepareRequest(request)));
            status.setRollbackOnly();
        });
        new TransactionTemplate(new DataSourceTransactionManager(connect())).executeWithoutResult(status ->
            failure(IllegalStateException.class, () -> send(sqs, url, "another data source")));
    }
}
