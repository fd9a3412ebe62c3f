package cli

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/server"
)

// importSource opens the input of import-rdb.
type importSource struct {
	keyFile   string
	databases int
}

func (s *importSource) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&s.keyFile, "encryption-key-file", "", "key `file` for encrypted files (default CACHED_ENCRYPTION_KEY_FILE)")
	flags.IntVar(&s.databases, "databases", 16, "`number` of databases that were configured on the source server (append-only logs only)")
}

// open returns the data at path in unencrypted RDB format, and its size, or 0 if that is unknown.
func (s *importSource) open(path string, stdin io.Reader, warnings io.Writer) (io.ReadCloser, int64, error) {
	if path == "-" {
		return io.NopCloser(stdin), 0, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, 0, err
	}
	keyFile := cmp.Or(s.keyFile, os.Getenv("CACHED_ENCRYPTION_KEY_FILE"))
	if !info.IsDir() && !strings.HasSuffix(path, ".aof") {
		in, err := openDecrypted(path, keyFile)
		return in, info.Size(), err
	}
	log := server.Conversion{
		Path: path, KeyFile: keyFile, Databases: s.databases,
		Logger: slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	in, out := io.Pipe()
	go func() { out.CloseWithError(log.WriteRDB(context.Background(), out)) }()
	return in, 0, nil
}

// openDecrypted opens a file that may be encrypted with one of the keys in keyFile.
func openDecrypted(path, keyFile string) (io.ReadCloser, error) {
	keys, err := atrest.ReadKeys(keyFile)
	if err != nil {
		return nil, err
	}
	var ring atrest.Ring
	ring.Use(keys)
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	text, err := ring.NewReader(f, path)
	if err != nil {
		return nil, errtext.Join(err, f.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{text, f}, nil
}
