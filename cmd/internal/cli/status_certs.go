package cli

import (
	"fmt"
	"io"

	"github.com/cachedserver/cached/cluster/expiry"
)

func writeNextExpiry(w io.Writer, findings []expiry.Finding) {
	if len(findings) > 0 {
		fmt.Fprintf(w, "tls         %s\n", findings[0].What)
	}
}
