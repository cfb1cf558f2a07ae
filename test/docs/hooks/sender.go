package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	_ "github.com/jackc/pgx/v5/stdlib"

	// The test copies the hook into this package.
	"hooktest/sqstx"
)

var ctx = context.Background()

var client = sqs.New(sqs.Options{
	Region:       "us-east-1",
	BaseEndpoint: aws.String(os.Getenv("AWS_ENDPOINT_URL")),
	Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test"}, nil
	}),
})

func send(url, body string, options ...func(*sqs.Options)) error {
	if _, err := client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: &url, MessageBody: &body}, options...); err != nil {
		return err
	}
	entries := []types.SendMessageBatchRequestEntry{{Id: aws.String("a"), MessageBody: aws.String(body + " in a batch")}}
	_, err := client.SendMessageBatch(ctx, &sqs.SendMessageBatchInput{QueueUrl: &url, Entries: entries}, options...)
	return err
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	url := os.Getenv("QUEUE_URL")
	db, err := sql.Open("pgx", "")
	check(err)

	tx, err := db.Begin()
	check(err)
	check(send(url, "rolled back", sqstx.In(tx)))
	check(tx.Rollback())

	tx, err = db.Begin()
	check(err)
	var missing *types.QueueDoesNotExist
	if errors.As(send("missing", "refused", sqstx.In(tx)), &missing) {
		fmt.Println("no such queue")
	}
	check(send(url, "committed ✓", sqstx.In(tx)))
	check(tx.Commit())

	check(send(url, "outside"))

	tx, err = db.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	check(err)
	fmt.Println(send(url, "read only", sqstx.In(tx)))
	fmt.Println(send(url, "query", sqstx.In(tx), sqs.WithAPIOptions(smithyhttp.SetHeaderValue("X-Amz-Target", ""))))
}
