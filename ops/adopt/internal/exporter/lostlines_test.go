package exporter

// A revert overwrites the source file of a table with the entries of its raft table. A line of the source file is lost if it was never
// imported, and the raft table does not contain the same entry. These tests use five keys with the following values:
//
//	key         imported   source file   raft table   lost
//	deleted     1          1             -            no: the cluster has deleted the entry
//	changed     1          1             2            no: the cluster has changed the entry
//	put         -          1             1            no: somebody has also run "postraft put"
//	edited      1          2             1            yes
//	forgotten   -          1             -            yes
//
// The database that postmap has built contains the imported values.

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

const (
	textAtImport = "deleted 1\nchanged 1\nedited 1\n"
	textAtRevert = "deleted 1\nchanged 1\nedited 2\nforgotten 1\nput 1\n"
)

// A lostLinesExport is a prepared export of the table above.
type lostLinesExport struct {
	export    *Export
	table     *plan.Table // receives the notes for the operator
	configDir string
}

// prepareLostLinesExport creates the three versions of the table, and prepares its export.
func prepareLostLinesExport(t *testing.T) lostLinesExport {
	postfix := adopttest.NewPostfix(t)
	path := postfix.Write("virtual", textAtImport)
	postfix.Postmap("hash:" + path)
	postfix.Write("virtual", textAtRevert)

	agent := adopttest.Agent(t)
	inRaftTable := map[string]string{"changed": "2", "edited": "1", "put": "1"}
	importTable(t, agent, inRaftTable)

	revertPlan := revert(t, "hash:"+path)
	adopttest.AddAgent(t, revertPlan.Observed)
	recordImport(t, revertPlan.Observed, path, map[string]string{"deleted": "1", "changed": "1", "edited": "1"})

	export, err := Prepare(t.Context(), revertPlan, postfix.Run, agent)
	adopttest.Must(t, err)
	return lostLinesExport{export: export, table: revertPlan.Tables[0], configDir: postfix.Dir}
}

// recordImport writes what an agent saves after a migration: the path of the source file, and the entries that were imported.
func recordImport(t *testing.T, host *observe.Host, sourcePath string, entries map[string]string) {
	const raftTable = "t" // The helpers revert and importTable use this name.
	imported := tableOf(entries)

	var encoded bytes.Buffer
	adopttest.Must(t, fsm.WriteChanges(&encoded, fsm.Additions(imported.All())))
	entriesPath := filepath.Join(host.Agent.DataDir, "adopted-"+raftTable)
	adopttest.Must(t, os.WriteFile(entriesPath, encoded.Bytes(), 0o600))

	file := api.AdoptedFile{Table: raftTable, Path: sourcePath, Type: dict.TypeHash, Digest: imported.Digest().String()}
	adopttest.TrackOriginals(t, host, adoptedfile.Original{AdoptedFile: file})
}

// TestPrepare_LostLines ensures that the preview lists exactly the two lost keys.
func TestPrepare_LostLines(t *testing.T) {
	t.Parallel()

	prepared := prepareLostLinesExport(t)

	adopttest.WantLines(t, "the notes of the preview", prepared.table.Notes, `only in a backup: "edited", "forgotten";`)
}

// TestExport_LostLines ensures that the last note of an export lists the lost keys, and a backup that contains their lines.
func TestExport_LostLines(t *testing.T) {
	t.Parallel()
	prepared := prepareLostLinesExport(t)

	adopttest.Must(t, prepared.export.Write(t.Context(), prepared.configDir))

	notes := prepared.table.Notes
	pathAndKeys := strings.TrimPrefix(notes[len(notes)-1], "the lines that the raft table lacks are now only in ")
	backupPath, keys, _ := strings.Cut(pathAndKeys, ": ")
	adopttest.WantEqual(t, "the keys", keys, `"edited", "forgotten"`)
	backup, err := os.ReadFile(backupPath)
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the backup", string(backup), textAtRevert)
}
