package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"postraft/dict/testkit"
)

// sampleTests is a test file with one test of each kind. Its variable testkit stands in for the package.
const sampleTests = `package sample

import (
	"os"
	"testing"
)

var testkit = struct{ Long func(*testing.T) }{func(t *testing.T) {
	if os.Getenv("LONG") == "" {
		t.Skip("is long")
	}
}}

func TestPass(t *testing.T)  { t.Log("noise") }
func TestLong(t *testing.T)  { testkit.Long(t) }
func TestRootA(t *testing.T) { t.Log("noise"); t.Skip("needs root") }
func TestRootB(t *testing.T) { t.Skip("needs root") }
func TestFail(t *testing.T)  { t.Error("wrong answer") }
func TestCrash(t *testing.T) { println("last words"); os.Exit(3) }
`

// TestRunner ensures that the verdict and the summary follow what the real go command reports.
func TestRunner(t *testing.T) {
	testkit.Slow(t)
	t.Setenv("LONG", "")
	t.Setenv("CGO_ENABLED", "0") // as in the Makefile, so that most is compiled already
	t.Chdir(t.TempDir())
	module := fstest.MapFS{
		"go.mod":           {Data: []byte("module sample\n")},
		"sample_test.go":   {Data: []byte(sampleTests)},
		"broken/b_test.go": {Data: []byte("package broken\nvar _ = missing\n")},
	}
	if err := os.CopyFS(".", module); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		runner    runner
		args      string
		want      string
		wantError bool
	}{
		"skips":             {args: "-run Pass|Root", want: "LEFT OUT: needs root\n    sample: TestRootA TestRootB\n\n1 passed, 0 failed, 2 skipped\n"},
		"skips in CI":       {runner: runner{forbidSkips: true}, args: "-run Root", want: "needs root", wantError: true},
		"a long test in CI": {runner: runner{forbidSkips: true}, args: "-run Long", want: "is long\n    sample: TestLong\n"},
		"only long tests":   {runner: runner{onlyLong: true}, want: "\n1 passed, 0 failed, 0 skipped\n"},
		"a failure":         {args: "-run Pass|Fail", want: "wrong answer\n\n1 passed, 1 failed", wantError: true},
		"a crash":           {args: "-run Crash", want: "last words", wantError: true},
		"a build error":     {args: "./broken", want: "undefined: missing", wantError: true},
	} {
		var out strings.Builder
		test.runner.goCommand = "go"
		test.runner.out = &out
		err := test.runner.run(strings.Fields("-vet=off " + test.args))
		if (err != nil) != test.wantError || !strings.Contains(out.String(), test.want) || strings.Contains(out.String(), "noise") {
			t.Errorf("%s: %v, want %q in:\n%s", name, err, test.want, &out)
		}
	}
}

// TestFindLongTests_Helper ensures that a test cannot become long in a way that no run would find.
func TestFindLongTests_Helper(t *testing.T) {
	module := fstest.MapFS{"a_test.go": {Data: []byte("package a\nfunc start(t *testing.T) { testkit.Long(t) }")}}
	if names, err := findLongTests(module); err == nil {
		t.Errorf("found %q, want an error", names)
	}
}
