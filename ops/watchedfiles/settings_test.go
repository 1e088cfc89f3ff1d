package watchedfiles

import (
	"reflect"
	"testing"

	"postraft/dict/tablefile"
)

// TestSettings_Options ensures that a new option applies to the file of its table, and restarts only the watcher of that file.
func TestSettings_Options(t *testing.T) {
	before := Settings{Files: []File{{Table: "aliases", Path: "/aliases"}, {Table: "boxes", Path: "/boxes"}}}
	after := before
	after.Options = []Option{{Table: "boxes", Name: "format", Value: "csv"}}

	jobs := after.jobs()
	if len(jobs) != len(after.Files) {
		t.Fatalf("the jobs are %v", jobs)
	}
	for name, job := range jobs {
		format, err := after.Format(job.Table)
		if err != nil {
			t.Fatal(err)
		}
		hasFormat := !reflect.DeepEqual(format, tablefile.Options{})
		restarts := job != before.jobs()[name]
		if want := job.Table == "boxes"; hasFormat != want || restarts != want {
			t.Errorf("%s has the format %+v, and restarts: %t", name, format, restarts)
		}
	}
}
