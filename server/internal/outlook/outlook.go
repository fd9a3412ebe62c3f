// Package outlook predicts what a start with a given configuration does with the data on disk.
//
// It reports which files are loaded, imported into a cluster or left unused, and which restarts the keys
// survive. It reads the data directory but never changes it.
package outlook

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/persist"
)

// dataDir is the data that a configuration's dir holds, in both standalone and cluster form.
type dataDir struct {
	cfg        *config.Config
	keys       atrest.Ring
	files      persist.Files
	clusterDir string
	member     cluster.Member
	isMember   bool
}

func inspectDir(cfg *config.Config) (*dataDir, error) {
	keys, err := atrest.ReadKeys(cfg.String("encryption-key-file"))
	if err != nil {
		return nil, err //nolint:wrapcheck // it names the file
	}
	clustersetup.KeepBasePort(cfg)
	persist.PreferOwnSnapshot(cfg)
	d := &dataDir{cfg: cfg, clusterDir: filepath.Join(cfg.String("dir"), config.ClusterFolder+strconv.Itoa(cfg.BasePort()))}
	d.keys.Use(keys)
	d.files = persist.FindFiles(cfg, &d.keys)
	d.member, d.isMember = cluster.MemberIn(d.clusterDir)
	return d, nil
}

// Check adds notes and warnings to cfg about what a start does with the data on disk.
// It returns an error if that start would fail. redisVersion is the Redis version that the node writes into snapshots.
func Check(cfg *config.Config, redisVersion string) error {
	d, err := inspectDir(cfg)
	if err != nil {
		return err
	}
	clustered := clustersetup.Enabled(cfg) || d.isMember && !cfg.Given("cluster-enabled")
	if clustered && d.isMember {
		if err := d.keepWAL(); err != nil {
			return err
		}
	}
	text, err := persist.Outlook(cfg, &d.keys, redisVersion)
	if err != nil && (!clustered || d.imports()) {
		return err //nolint:wrapcheck // it names the file
	}
	if d.member.Import == cluster.ImportPending && clustered {
		if err := CheckImportSource(d.files); err != nil {
			return err
		}
	}
	if clustered {
		cfg.Note("data:    " + d.clusterStart())
		text = Durability(cfg, true)
	}
	cfg.Note("data:    " + text)
	for _, text := range d.unused(clustered) {
		cfg.Warn(text)
	}
	return nil
}

// keepWAL turns appendonly on if the member's start would.
func (d *dataDir) keepWAL() error {
	kept, err := clustersetup.KeepWAL(d.cfg, d.member)
	if kept && err == nil {
		d.cfg.Warn(clustersetup.KeptWALMessage + ". To remove this warning, " + clustersetup.KeptWALRemedy)
		d.files = persist.FindFiles(d.cfg, &d.keys)
	}
	return err //nolint:wrapcheck // it names the setting
}

// Unused describes the data in dir that a node with these settings does not load.
// It returns nothing if the encryption keys cannot be read.
func Unused(cfg *config.Config, clustered bool) []string {
	d, err := inspectDir(cfg)
	if err != nil {
		return nil
	}
	return d.unused(clustered)
}

// Durability describes which restarts the keys survive with these settings.
func Durability(cfg *config.Config, clustered bool) string {
	logs, saves := cfg.Bool("appendonly"), len(cfg.SaveRules()) > 0
	switch {
	case clustered && logs:
		return "with appendonly yes on all nodes, keys survive a stop or crash of the whole cluster"
	case clustered && cfg.SavesReplicas():
		return "unless save is empty on other nodes, keys survive a clean stop of the whole cluster. They are lost if all nodes crash, " +
			"because a cluster takes no scheduled snapshots. To keep keys after a crash, set appendonly yes"
	case clustered:
		return "keys are in memory only and are lost when all nodes stop; set appendonly yes to keep them"
	case logs:
		return "keys survive a restart or crash because they are stored in the append-only log"
	case saves:
		return "keys survive a clean restart; a crash loses the writes since the last snapshot"
	}
	return "keys are in memory only and are lost when the node stops"
}

// imports reports whether a start in cluster mode may import the standalone data.
func (d *dataDir) imports() bool {
	if d.isMember {
		return d.files.Source != "" && d.member.Import == cluster.ImportPending
	}
	return d.files.Source != "" && (d.cfg.String("join") == "" || d.cfg.Int("bootstrap-expect") > 0)
}

// clusterStart describes where a node that starts in cluster mode gets its keys.
func (d *dataDir) clusterStart() string {
	joins := d.cfg.String("join") != ""
	switch {
	case d.imports() && d.isMember:
		return fmt.Sprintf("the import of %s did not finish. It will start over the next time you run the node. The original files are kept", d.files.Source)
	case d.imports() && joins:
		return fmt.Sprintf("%s will be imported once if this node bootstraps the cluster; the original files are kept. "+
			"If the cluster already exists, or another node with data creates it, this data will not be loaded. In that case, %s", d.files.Source, ImportAdvice(d.cfg, d.files.Source))
	case d.imports():
		return fmt.Sprintf("%s will be imported when the new cluster first starts; the original files are kept", d.files.Source)
	case d.member.Import == cluster.ImportDone && d.files.Standalone() != "":
		return fmt.Sprintf("%s. %s was already imported and will be ignored", d.memberStart(), d.files.Standalone())
	case d.isMember:
		return d.memberStart()
	case joins:
		return "at the next start, the node will receive its keys from the cluster that it joins"
	case d.files.Standalone() != "":
		return "at the next start, the node will bootstrap an empty cluster. To import its standalone data at startup, set appendonly yes"
	}
	return "at the next start, the node will bootstrap an empty cluster"
}

func (d *dataDir) memberStart() string {
	text := fmt.Sprintf("at the next start, the node will rejoin cluster %q", d.member.Name)
	switch {
	case d.member.Saved:
		return text + " and load the data that it saved at shutdown"
	case d.member.HasWAL && d.cfg.Bool("appendonly"):
		return text + " and load its write-ahead log"
	case d.member.Running: // it may still save its replicas
		return text
	}
	return text + " with no keys and resync from the other nodes"
}

const resyncAdvice = "this node will restart empty and resync from other nodes. " +
	"Change appendonly on one node at a time. If no other node has the keys, run cached backup before the restart and cached restore afterwards"

// unused returns a warning for each kind of data that a start leaves behind.
func (d *dataDir) unused(clustered bool) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	logs := d.cfg.Bool("appendonly")
	switch path := d.files.Standalone(); {
	case clustered && d.member.Import == cluster.ImportDone:
	case clustered && !d.imports() && path != "":
		warn("the standalone data in %s is kept but will not be loaded into the cluster automatically: %s", path, ImportAdvice(d.cfg, path))
	case !logs && d.files.Log != "":
		warn("the append-only log in %s will not be loaded because appendonly is no", d.files.Log)
	}
	switch {
	case !d.isMember && clustered && d.files.Export != "":
		warn("%s will not be loaded because a cluster node wrote it, so it may be incomplete or outdated: %s", d.files.Export, ImportAdvice(d.cfg, d.files.Export))
	case !d.isMember:
	case !clustered:
		warn("the cluster data in %s will not be loaded in standalone mode. To keep the cluster's keys, use cached backup and cached restore", d.clusterDir)
	case d.member.Import == cluster.ImportPending, d.member.Saved:
	case d.member.Running && !d.member.HasWAL && logs:
		warn("appendonly has changed. The keys on this node will be kept only if save is set and the node stops cleanly. Otherwise, " + resyncAdvice)
	case d.member.HasWAL != logs:
		warn("appendonly has changed, so " + resyncAdvice)
	}
	return warnings
}

// ImportAdvice explains how to import the standalone data at path into a running cluster.
func ImportAdvice(cfg *config.Config, path string) string {
	command := fmt.Sprintf("cached import-rdb %q --addr HOST:%d", path, cmp.Or(cfg.Int("port"), cfg.Int("tls-port")))
	if keys := cfg.String("encryption-key-file"); keys != "" {
		command += fmt.Sprintf(" --encryption-key-file %q", keys)
	}
	return "import it with `" + command + "` if you still need it"
}

// CheckImportSource keeps a change of settings from turning an interrupted import into an empty one.
func CheckImportSource(files persist.Files) error {
	if path := files.Standalone(); files.Source == "" && path != "" {
		return fmt.Errorf("the import of %s did not finish. To retry it, set appendonly yes", path)
	}
	return nil
}
