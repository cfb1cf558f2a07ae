// drivers.long.test.ts replaces the line EXAMPLE with the code of the manual.
import org.jooq.Configuration;
import org.jooq.Log;
import org.jooq.exception.DataAccessException;
import org.jooq.impl.DSL;
import org.jooq.tools.JooqLogger;

void send(Configuration transaction, int order) {
    // EXAMPLE
}

void main(String[] customers) {
    JooqLogger.globalThreshold(Log.Level.ERROR);
    try (var database = DSL.using(System.getenv("DATABASE_URL"))) {
        for (var customer : customers) {
            try {
                database.transaction(transaction -> {
                    var order = transaction.dsl()
                            .fetchSingle("insert into orders (customer) values (?) returning id", customer);
                    send(transaction, order.get("id", int.class));
                    if (customer.equals("Mallory")) {
                        transaction.dsl().fetch("select trunkline.send('missing', 'x')");
                    }
                });
            } catch (DataAccessException error) {
                IO.println(error.sqlState());
            }
        }
    }
}
