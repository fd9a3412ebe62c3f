package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/persist"
)

// Conversion describes an append-only log, written by cached or by Redis, to be converted to RDB.
type Conversion struct {
	Path      string // a directory with a manifest, or a single Redis append-only file
	KeyFile   string // decrypts the log; may be empty
	Databases int
	Logger    *slog.Logger
}

// WriteRDB replays the log in memory and writes the resulting keys and functions to out.
// It opens no ports and changes no files.
func (c Conversion) WriteRDB(ctx context.Context, out io.Writer) (err error) {
	cfg, err := c.config()
	if err != nil {
		return err
	}
	srv, err := New(cfg, Options{Logger: c.Logger}) // it never leaves the loading state, in which nothing is saved or expired
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, srv.Close(ctx)) }()
	if err := srv.disk.LoadReadOnly(ctx, persist.Files{Log: c.Path, Source: c.Path}, srv.libraries(), func(int64) {}); err != nil {
		return err
	}
	snapshot := persist.Snapshot{Version: persist.RedisVersion, Library: srv.libraries().Codes}
	_, err = snapshot.Stream(ctx, srv.ks, func() (io.Writer, error) { return out, nil })
	return err
}

// config returns the settings of a standalone node whose append-only log is at c.Path.
func (c Conversion) config() (*config.Config, error) {
	path, err := filepath.Abs(c.Path)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	dirName, fileName := filepath.Base(path)+".unused", filepath.Base(path) // a manifest beside a single file must not replace it
	if info.IsDir() {
		dirName = filepath.Base(path)
		if fileName, err = logNameIn(path); err != nil {
			return nil, err
		}
	}
	cfg := config.New()
	return cfg, cfg.Load([]string{
		"--dir", filepath.Dir(path), "--appendonly", "yes", "--appenddirname", dirName, "--appendfilename", fileName,
		"--encryption-key-file", c.KeyFile, "--databases", strconv.Itoa(c.Databases), "--maxmemory", "0", "--cluster-enabled", "no",
	}, nil, nil)
}

// logNameIn returns the appendfilename of the only log in dir.
func logNameIn(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	var names []string
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".manifest"); ok && !strings.HasPrefix(name, "temp-") {
			names = append(names, name)
		}
	}
	if len(names) != 1 {
		return "", fmt.Errorf("%s is not an append-only directory: expected one *.manifest file, found %d. Specify an RDB file or the appendonlydir directory. For the output of cached backup, use cached restore", dir, len(names))
	}
	return names[0], nil
}
