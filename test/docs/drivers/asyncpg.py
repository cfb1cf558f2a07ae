import asyncio
import json
import os

import asyncpg


async def main():
    connection = await asyncpg.connect(os.environ["DATABASE_URL"])
    async with connection.transaction():
        order = await connection.fetchval("insert into orders (customer) values ($1) returning id", "Ada")
        await connection.execute(
            "select trunkline.send($1, $2, delay_seconds => $3)", "orders", json.dumps({"order": order}), 0
        )

    message = await connection.fetchrow(
        "select body, receipt_handle from trunkline.receive_message($1, visibility_timeout => $2)", "orders", 60
    )
    async with connection.transaction():
        await connection.execute("select trunkline.delete_message($1, $2)", "orders", message["receipt_handle"])
    print("acknowledged", message["body"])

    try:
        await connection.execute("select trunkline.send($1, $2)", "missing", "x")
    except asyncpg.PostgresError as error:
        print(error.sqlstate)
    await connection.close()


asyncio.run(main())
