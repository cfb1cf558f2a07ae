// drivers.long.test.ts replaces the line EXAMPLE with the code of the manual.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

func send(ctx context.Context, tx pgx.Tx, order int) error {
	// EXAMPLE
	return err
}

func main() {
	ctx := context.Background()
	connection, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	defer connection.Close(ctx)

	for _, customer := range os.Args[1:] {
		err := pgx.BeginFunc(ctx, connection, func(tx pgx.Tx) error {
			var order int
			insert := "insert into orders (customer) values ($1) returning id"
			if err := tx.QueryRow(ctx, insert, customer).Scan(&order); err != nil {
				return err
			}
			if err := send(ctx, tx, order); err != nil || customer != "Mallory" {
				return err
			}
			_, err := tx.Exec(ctx, "select trunkline.send('missing', 'x')")
			return err
		})
		if failure, ok := errors.AsType[*pgconn.PgError](err); ok {
			fmt.Println(failure.Code)
		} else if err != nil {
			log.Fatal(err)
		}
	}
}
