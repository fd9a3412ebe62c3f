package atomicfile

import (
	"io/fs"
	"os"
)

// keepOwner leaves the owner to the directory's access list.
func keepOwner(*os.File, fs.FileInfo) {}
