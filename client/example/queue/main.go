// Command queue puts jobs into a queue, or works on them if it is given none:
//
//	go run ./client/example/queue redis://host:port [letter ...]
package main

import (
	"context"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/cachedserver/cached/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := client.Dial(ctx, os.Args[1], client.WithLogger(slog.Default()))
	if err != nil {
		log.Fatal(err)
	}
	mail := client.NewQueue(c, "{mail}", client.Text(), client.QueuePolicy{Workers: 4, LockTTL: 5 * time.Second})
	for _, letter := range os.Args[2:] {
		id, err := mail.Put(ctx, letter)
		for client.IsDown(err) && ctx.Err() == nil { // for example, during a failover
			log.Print("retrying: ", err)
			time.Sleep(100 * time.Millisecond)
			_, err = mail.Put(ctx, letter, client.JobID(id)) // the handler skips a duplicate ID
		}
		if err != nil {
			log.Fatal(err)
		}
	}
	if len(os.Args) > 2 {
		return
	}
	err = mail.Work(ctx, func(ctx context.Context, j client.Job[string]) error {
		return c.Tx(ctx, []string{"{mail}:done"}, func(tx *client.Tx) error {
			done, err := tx.Do(ctx, "SISMEMBER", "{mail}:done", j.ID)
			if again, _ := done.Bool(); err != nil || again {
				return err // the job was put or delivered twice
			}
			tx.Queue("SADD", "{mail}:done", j.ID) // with the effect, or not at all
			tx.Queue("RPUSH", "{mail}:sent", j.Value)
			return nil
		})
	})
	if err != nil {
		log.Fatal(err)
	}
}
