package exporter

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
)

// TestExport_LostLines ensures that a revert names the lines that were never imported, and their backup. A line that the cluster has deleted,
// changed or got by other means is not among them.
func TestExport_LostLines(t *testing.T) {
	t.Parallel()
	postfix := adopttest.NewPostfix(t)
	path := postfix.Write("virtual", "deleted 1\nchanged 1\nedited 1\n")
	postfix.Postmap("hash:" + path)
	const text = "deleted 1\nchanged 1\nedited 2\nforgotten 1\nput 1\n"
	postfix.Write("virtual", text)
	agent := adopttest.Agent(t)
	importTable(t, agent, map[string]string{"changed": "2", "edited": "1", "put": "1"})

	p := revert(t, "hash:"+path)
	adopttest.AddAgent(t, p.Observed)
	imported := tableOf(map[string]string{"deleted": "1", "changed": "1", "edited": "1"})
	var base bytes.Buffer
	adopttest.Must(t, fsm.WriteChanges(&base, fsm.Additions(imported.All())))
	adopttest.Must(t, os.WriteFile(filepath.Join(p.Observed.Agent.DataDir, "adopted-t"), base.Bytes(), 0o600))
	file := api.AdoptedFile{Table: "t", Path: path, Type: dict.TypeHash, Digest: imported.Digest().String()}
	adopttest.TrackOriginals(t, p.Observed, adopted.Original{AdoptedFile: file})

	export, err := Prepare(t.Context(), p, postfix.Run, agent)
	adopttest.Must(t, err)
	adopttest.WantLines(t, "the notes of the preview", p.Tables[0].Notes, `only in a backup: "edited", "forgotten";`)

	adopttest.Must(t, export.Write(t.Context(), postfix.Dir))
	lastNote := p.Tables[0].Notes[len(p.Tables[0].Notes)-1]
	backup, keys, _ := strings.Cut(strings.TrimPrefix(lastNote, "the lines that the raft table lacks are now only in "), ": ")
	adopttest.WantEqual(t, "the keys", keys, `"edited", "forgotten"`)
	saved, err := os.ReadFile(backup)
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the backup", string(saved), text)
}
