package chaos

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// diskSize is what a node may store where disks become full.
const diskSize = "96m"

// disk mounts a file system in memory at dir until the wires are closed. It is ext4 on a loop device
// where possible, because tmpfs cannot be frozen.
func (w *wires) disk(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	const mount = `image=$(mktemp -p /dev/shm) && truncate -s "$1" "$image" && mkfs.ext4 -q -m 0 -b 4096 -J size=4 -N 2048 "$image" &&
		mount -o loop "$image" "$0"; mounted=$?; rm -f "$image"; test $mounted = 0`
	if unmount, err := hold(mount, `umount -l "$0"`, dir, diskSize); err == nil {
		w.unmounts = append(w.unmounts, unmount)
		return nil
	}
	return exec.Command("mount", "-t", "tmpfs", "-o", "size="+diskSize, w.Name(), dir).Run()
}

// lostFile starts a node without one of its files.
func (n *nemesis) lostFile() error {
	return n.tampered(func(name string, size int64) error {
		n.notes.fault("remove %s", name)
		return os.Remove(name)
	})
}

// cutFile starts a node with a file that has lost its end.
func (n *nemesis) cutFile() error {
	return n.tampered(func(name string, size int64) error {
		left := n.rnd.Int64N(size + 1)
		n.notes.fault("cut %s to %d of %d bytes", name, left, size)
		return os.Truncate(name, left)
	})
}

// tampered kills a node, does something to one of its files and starts it.
func (n *nemesis) tampered(do func(name string, size int64) error) error {
	i := n.any()
	n.notes.fault("kill %d", i)
	n.cluster.Node(i).Kill()
	var names []string
	var sizes []int64
	err := filepath.WalkDir(n.cluster.Node(i).Dir(), func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && d.Name() != "boot_id" {
			info, err := d.Info()
			if err != nil {
				return err
			}
			names, sizes = append(names, name), append(sizes, info.Size())
		}
		return err
	})
	if err != nil || len(names) == 0 {
		return errors.Join(err, n.cluster.Node(i).Start())
	}
	which := n.rnd.IntN(len(names))
	if err := do(names[which], sizes[which]); err != nil {
		return err
	}
	n.notes.fault("start %d", i)
	return n.cluster.Node(i).Start()
}

// oldFiles starts a node with its files of an earlier life, as from a backup.
func (n *nemesis) oldFiles() error {
	i := n.any()
	home, kept := n.cluster.Node(i).Dir(), n.cluster.Node(i).Dir()+".kept"
	defer os.RemoveAll(kept)
	n.notes.fault("kill %d", i)
	n.cluster.Node(i).Kill()
	if err := copyAll(home, kept); err != nil {
		return err
	}
	n.notes.fault("start %d", i)
	if err := n.cluster.Node(i).Start(); err != nil {
		return err
	}
	if err := n.cluster.AwaitReady(time.Minute); err != nil {
		return err
	}
	n.between(100*time.Millisecond, 3*time.Second)
	n.notes.fault("kill %d, start it with what it had before", i)
	n.cluster.Node(i).Kill()
	if err := n.cluster.Node(i).Wipe(); err != nil {
		return err
	}
	if err := copyAll(kept, home); err != nil {
		return err
	}
	return n.cluster.Node(i).Start()
}

func copyAll(from, to string) error {
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	if out, err := exec.Command("cp", "-a", from+"/.", to).CombinedOutput(); err != nil {
		return fmt.Errorf("cp: %w: %s", err, out)
	}
	return nil
}
