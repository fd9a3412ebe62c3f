package client

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPausedSubscriber(t *testing.T) {
	for name, tc := range map[string]struct {
		messages, size int
		hangs          bool // the server hangs after the last message
		least, most    int  // messages received
		want           error
	}{
		"gets every message":        {1000, 100, false, 1000, 1000, context.DeadlineExceeded},
		"detects a hung server":     {1000, 100, true, 1000, 1000, ErrGap},
		"gets ErrGap after the cap": {40, 1 << 20, false, 32, 34, ErrGap},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				padding := strings.Repeat("x", tc.size)
				s := &fakeServer{standalone: true, reply: func(conn net.Conn, command string) string {
					if strings.HasSuffix(command, "UNSUBSCRIBE") {
						return ">3\r\n+" + strings.ToLower(command) + "\r\n+news\r\n:0\r\n"
					}
					if command == "PING" {
						return "+PONG\r\n"
					}
					if command != "SUBSCRIBE news" {
						return ""
					}
					io.WriteString(conn, ">3\r\n+subscribe\r\n+news\r\n:1\r\n")
					push := func(i int) []byte {
						return append([]byte(">"), wire("message", "news", strconv.Itoa(i)+" "+padding)[1:]...)
					}
					for i := range tc.messages - 1 {
						conn.Write(push(i))
					}
					if tc.hangs {
						conn.Write(push(tc.messages - 1))
						io.Copy(io.Discard, conn)
					}
					return string(push(tc.messages - 1))
				}}
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
				defer cancel()
				received := 0
				for m, err := range s.dial(t).Subscribe(ctx, "news") {
					if err != nil {
						if !errors.Is(err, tc.want) || received < tc.least || received > tc.most {
							t.Errorf("got %v after %d messages", err, received)
						}
						break
					}
					if number, _, _ := strings.Cut(string(m.Payload), " "); number != strconv.Itoa(received) {
						t.Fatalf("got message %s, want %d", number, received)
					}
					if received++; received == 1 {
						time.Sleep(time.Minute)
					}
				}
			})
		})
	}
}
