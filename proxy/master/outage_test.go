package master

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// An overwrittenFile is a file that another process overwrites after each read.
type overwrittenFile struct {
	file      io.Reader
	overwrite func()
}

func (f overwrittenFile) Read(buffer []byte) (int, error) {
	defer f.overwrite()
	return f.file.Read(buffer)
}

// TestReadOutage_Overwritten ensures that a reader gets one whole record if the front end saves a shorter one meanwhile, and that the
// next reader gets the shorter one.
func TestReadOutage_Overwritten(t *testing.T) {
	runDir := t.TempDir()
	record, err := BeginOutage(runDir)
	if err != nil {
		t.Fatal(err)
	}
	defer record.Close()
	saveProblem := func(problem string) {
		record.Problem = problem
		if err := record.Save(); err != nil {
			t.Fatal(err)
		}
	}
	long, short := strings.Repeat("a", 2000), strings.Repeat("b", 1000)
	saveProblem(long)

	file, err := os.Open(filepath.Join(runDir, outageFile))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	got, err := decodeOutage(overwrittenFile{file: file, overwrite: func() { saveProblem(short) }})
	if err != nil || got.Problem != long {
		t.Errorf("during the change, the problem is %q, and the error %v", got.Problem, err)
	}
	if got, ok := ReadOutage(runDir); !ok || got.Problem != short {
		t.Errorf("after the change, the problem is %q, and ok is %t", got.Problem, ok)
	}
}
