// drivers.long.test.ts replaces the line EXAMPLE with the code of the manual.
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;

void send(Connection connection, int order) throws SQLException {
    // EXAMPLE
}

void main(String[] customers) throws SQLException {
    try (var connection = DriverManager.getConnection(System.getenv("DATABASE_URL"));
            var insert = connection.prepareStatement("insert into orders (customer) values (?) returning id")) {
        connection.setAutoCommit(false);
        for (var customer : customers) {
            try {
                insert.setString(1, customer);
                var rows = insert.executeQuery();
                rows.next();
                send(connection, rows.getInt("id"));
                if (customer.equals("Mallory")) {
                    connection.createStatement().execute("select trunkline.send('missing', 'x')");
                }
                connection.commit();
            } catch (SQLException error) {
                connection.rollback();
                IO.println(error.getSQLState());
            }
        }
    }
}
