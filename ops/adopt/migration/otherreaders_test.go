package migration

import (
	"maps"
	"path/filepath"
	"testing"

	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/route/conf"
)

// TestOriginalsReadBy ensures that an instance counts as a reader of a migrated file unless it has a reason, or never searches the file.
func TestOriginalsReadBy(t *testing.T) {
	const masterCF = "smtp inet n - n - - smtpd\nrewrite unix - - n - - trivial-rewrite\nvirtual unix - n n - - virtual\n"
	path := filepath.Join(t.TempDir(), "virtual")
	hosttest.WriteOldFile(t, path, "", 0o644)
	table := "hash:" + path
	originals := []api.AdoptedFile{{Table: "mx_virtual", Path: path}}
	for name, test := range map[string]struct {
		parameter string
		record    Record
		want      map[string]string
	}{
		"unmigrated":      {parameter: "virtual_alias_maps", want: map[string]string{table: "mx_virtual"}},
		"no local domain": {parameter: "local_recipient_maps"},
		"excepted":        {parameter: "virtual_alias_maps", record: Record{Excepted: []string{table}}},
		"migrated back":   {parameter: "virtual_alias_maps", record: Record{State: Reverted}},
	} {
		dir := t.TempDir()
		hosttest.WriteOldFile(t, filepath.Join(dir, RecordFile), string(test.record.Bytes()), 0o644)
		config := conf.Load(conf.Source{Dir: dir, Parameters: map[string]string{test.parameter: "proxy:" + table}, MasterCF: masterCF})
		if got := originalsReadBy(config, originals); !maps.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
