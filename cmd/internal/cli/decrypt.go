package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/errtext"

	"github.com/spf13/cobra"
)

func newDecryptCommand() *cobra.Command {
	var keys string
	cmd := &cobra.Command{
		Use:   "decrypt FILE",
		Short: "Decrypt a snapshot or ACL file to standard output",
		Long: `Decrypt a snapshot (dump.rdb) or ACL file to standard output. You can load a decrypted snapshot
into Redis or pipe it to "cached import-rdb -". You can edit a decrypted ACL file by hand. A
node can read both encrypted and unencrypted files.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return decryptFile(args[0], cmp.Or(keys, os.Getenv("CACHED_ENCRYPTION_KEY_FILE")), cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringVar(&keys, "encryption-key-file", "", "encryption key `file` (default CACHED_ENCRYPTION_KEY_FILE)")
	return cmd
}

func decryptFile(path, keyFile string, out io.Writer) error {
	keys, err := atrest.ReadKeys(keyFile)
	if err != nil {
		return err //nolint:wrapcheck // it names the setting
	}
	r := &atrest.Ring{}
	r.Use(keys)
	f, err := os.Open(path)
	if err != nil {
		return err //nolint:wrapcheck // it names the file
	}
	defer f.Close() //nolint:errcheck // it was only read
	text, err := r.NewReader(f, path)
	if err != nil {
		return err //nolint:wrapcheck // it names the file
	}
	if text.KeyID() == "" {
		return fmt.Errorf("%s is not encrypted", path)
	}
	_, err = io.Copy(out, text)
	if errors.Is(err, atrest.ErrDamaged) {
		err = errtext.Reword(err, "cannot decrypt %s: the file is either damaged or of an unsupported type. Only snapshots and ACL files are supported", path)
	}
	return err
}
