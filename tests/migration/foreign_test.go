package migration

import "testing"

func TestALaterRunDeletesKeysOnlyOnRequest(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	dial(t, from).run("SET session v")
	rehearsal := migrate(t, from, to)
	rehearsal.await("caught up")
	rehearsal.kill()

	target := dial(t, to)
	target.run("SELECT 2")
	target.run("SET order v")
	migrate(t, from, to, "--cutover", patient).exits(1, "--flush-target")
	target.expect("GET order", "v")

	migrate(t, from, to, "--cutover", "--flush-target", patient).exits(0, "Cutover complete")
	target.expect("DBSIZE", "0")
}

func TestARunningMigrationKeepsTheKeysOfOtherClients(t *testing.T) {
	t.Parallel()
	for name, disturb := range map[string]func(m *migration, source, target client){
		"new copy": func(m *migration, _, target client) { target.run("CLIENT KILL TYPE normal") },
		"FLUSHALL": func(m *migration, source, _ client) { source.run("FLUSHALL") },
		"FLUSHDB":  func(m *migration, source, _ client) { source.run("FLUSHDB") },
		"cutover":  func(m *migration, _, _ client) { m.request("cutover") },
	} {
		t.Run(name, func(t *testing.T) {
			from, to := startStandalone(t), startStandalone(t)
			source, target := dial(t, from), dial(t, to)
			source.run("SET session v")
			m := migrate(t, from, to, patient)
			m.await("caught up")
			target.run("SET order v")

			disturb(m, source, target)
			m.await(`another client has written to the target, for example key "order"`)
			target.expect("GET order", "v")
			source.expect("SET still writable", "OK")
		})
	}
}

func TestANewCopyDeletesKeysThatTheMigrationHasMoved(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	source.run("MSET a 1 b 2 c 3")
	source.run("RPUSH list 2 1")
	m := migrate(t, from, to, patient)
	m.await("caught up")
	for _, line := range []string{"MOVE a 3", "COPY b d DB 4", "RENAME c e", "SORT list STORE sorted", "SWAPDB 0 5", "SET last v"} {
		source.run("%s", line)
	}
	await(t, "the last write", func() bool { return target.run("EXISTS last") == "1" })

	target.run("CLIENT KILL TYPE normal")
	m.await("Copying again")
	m.await("caught up")
	m.cutOver()
}
