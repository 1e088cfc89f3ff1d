package main

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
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
func TestSometimes(t *testing.T) {
	if os.Mkdir("failed-once", 0o700) == nil {
		t.Error("bad luck")
	}
}
func TestOnlyOnce(t *testing.T) {
	if err := os.Mkdir("has-run", 0o700); err != nil {
		t.Error(err)
	}
}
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
		"skips":              {args: "-run Pass|Root", want: "LEFT OUT: needs root\n    sample: TestRootA TestRootB\n\n1 passed, 0 failed, 2 skipped\n"},
		"skips in CI":        {runner: runner{forbidSkips: true}, args: "-run Root", want: "needs root", wantError: true},
		"a long test in CI":  {runner: runner{forbidSkips: true}, args: "-run Long", want: "is long\n    sample: TestLong\n"},
		"only long tests":    {runner: runner{onlyLong: true}, want: "\n1 passed, 0 failed, 0 skipped\n"},
		"a failure":          {args: "-run Pass|Fail", want: "wrong answer\n\n1 passed, 1 failed", wantError: true},
		"a crash":            {args: "-run Crash", want: "last words", wantError: true},
		"a build error":      {runner: runner{patterns: "./broken"}, want: "undefined: missing", wantError: true},
		"a mistyped package": {runner: runner{patterns: "./brokn"}, wantError: true},
		"no such trait":      {runner: runner{only: usesHost}, want: "has no tests for this run"},
		"compiling ahead":    {runner: runner{compileAhead: true}, args: "-run OnlyOnce", want: "\n1 passed, 0 failed"},
		"stress": {
			runner:    runner{rounds: 2, busyLoops: 1},
			args:      "-count=1 -run Pass|Sometimes",
			want:      "1 of 2: sample TestSometimes: sample_test.go",
			wantError: true,
		},
	} {
		var out strings.Builder
		test.runner.goCommand = "go"
		test.runner.patterns = cmp.Or(test.runner.patterns, ".")
		test.runner.out = &out
		err := test.runner.run(strings.Fields("-vet=off " + test.args))
		if (err != nil) != test.wantError || !strings.Contains(out.String(), test.want) || strings.Contains(out.String(), "noise") {
			t.Errorf("%s: %v, want %q in:\n%s", name, err, test.want, &out)
		}
	}
}

func parse(t *testing.T, declarations string) *ast.File {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "a_test.go", "package a\n"+declarations, 0)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// TestLongTestsIn_Helper ensures that a test cannot become long in a way that no run would find.
func TestLongTestsIn_Helper(t *testing.T) {
	if names, err := longTestsIn(parse(t, "func start(t *testing.T) { testkit.Long(t) }")); err == nil {
		t.Errorf("found %q, want an error", names)
	}
}

// TestTraitsOf ensures that each kind of test is repeated in the stages that can change its result.
func TestTraitsOf(t *testing.T) {
	for statement, want := range map[string][]trait{
		`strings.Fields("a")`:     nil,
		"go work()":               {usesGoroutines},
		"testkit.Eventually(t)":   {usesClock},
		"os.Geteuid()":            {usesHost},
		`exec.Command("postmap")`: {usesClock, usesHost},
		"clustertest.New(t, 3)":   {usesClock, usesGoroutines},
	} {
		if got := traitsOf(parse(t, "func f() {"+statement+"}")); !slices.Equal(got, want) {
			t.Errorf("%s has the traits %q, want %q", statement, got, want)
		}
	}
}
