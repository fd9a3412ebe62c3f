// Command example reads a value through the cache: the program behind the lines that
// README.md shows.
//
//	go run ./client/example [redis://host:port]
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/cachedserver/cached/client"
)

// User is a row of the database that the cache spares.
type User struct{ Name string }

const noServer = `No server is available. Start one in another terminal, then run the example again:
	go run ./cmd/cached
To use a server at another address, pass its URL:
	go run ./client/example redis://host:port`

func main() {
	url := "redis://127.0.0.1:6379"
	if len(os.Args) > 1 {
		url = os.Args[1]
	}
	if err := run(context.Background(), url); err != nil {
		fmt.Fprintln(os.Stderr, "example:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, url string) error {
	c, err := client.Dial(ctx, url, client.WithDatabase(1)) // the cache database
	if client.IsDown(err) {
		return fmt.Errorf("%w\n%s", err, noServer)
	}
	if err != nil {
		return err
	}
	defer c.Close()
	users := client.NewCache(c, "cache:user", client.JSON[User](), client.Policy{TTL: time.Minute})
	u, meta, err := users.GetOrLoad(ctx, "42", loadUser)
	if err != nil {
		return err
	}
	fmt.Println(u.Name, meta.Source)
	return nil
}

// loadUser stands for a query. It runs once, however many ask, on however many machines.
func loadUser(context.Context) (client.Loaded[User], error) {
	return client.Loaded[User]{Value: User{Name: "Ada"}}, nil
}
