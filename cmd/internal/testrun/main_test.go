package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"postraft/dict/base/testkit"
)

// sampleTests is a test file with one test of each kind.
const sampleTests = `package sample

import (
	"os"
	"testing"
)

func TestPass(t *testing.T) { t.Log("noise") }
func TestLong(t *testing.T) {
	t.Run("a: part", func(t *testing.T) {
		if os.Getenv("LONG") == "" {
			t.Skip("is long")
		}
	})
}
func TestRootA(t *testing.T) { t.Log("noise"); t.Skip("needs root") }
func TestRootB(t *testing.T) { t.Skip("needs root") }
func TestFail(t *testing.T)  { t.Error("wrong answer") }
func TestSometimes(t *testing.T) {
	if os.Mkdir("failed-once", 0o700) == nil {
		t.Error("bad luck")
	}
}
func TestCrash(t *testing.T) { println("last words"); os.Exit(3) }
func TestPanic(t *testing.T) { t.Log("so far so good"); panic("boom") }
`

// sampleSubtests is a test file in which some subtests are long. Each subtest that does its work adds its name to the file "ran".
const sampleSubtests = `package parts

import (
	"fmt"
	"os"
	"testing"
)

func quick(t *testing.T) {
	ran, _ := os.ReadFile("ran")
	os.WriteFile("ran", fmt.Appendln(ran, t.Name()), 0o600)
}
func long(t *testing.T) {
	if os.Getenv("LONG") == "" {
		t.Skip("is long: really")
	}
	quick(t)
}
func TestWhole(t *testing.T) { long(t); t.Run("part", quick) }
func TestSeeds(t *testing.T) {
	t.Run("1", long)
	t.Run("10", quick)
	t.Run("twin", quick)
	t.Run("twin", long)
	t.Run("a.b", long)
	t.Run("a-b", quick)
	t.Run("x: (y|[z]\\", long)
	t.Run("hash/1", quick)
	t.Run("hash/2", long)
	t.Run("cidr", func(t *testing.T) { t.Run("1", long); t.Run("2", quick) })
}
func TestSeedsToo(t *testing.T) { t.Run("1", quick); t.Run("10", long) }
func TestRandom(t *testing.T)   { t.Run(fmt.Sprint("seed", os.Getenv("LONG")), long) }
func TestRoot(t *testing.T)     { t.Run("part", func(t *testing.T) { t.Skip("needs root") }) }
`

// enterSampleModule makes a new module with the sample tests the working directory.
func enterSampleModule(t *testing.T) {
	t.Helper()
	testkit.Slow(t)
	t.Setenv("LONG", "")
	t.Chdir(t.TempDir())
	module := fstest.MapFS{
		"go.mod":           {Data: []byte("module sample\n")},
		"sample_test.go":   {Data: []byte(sampleTests)},
		"parts/p_test.go":  {Data: []byte(sampleSubtests)},
		"broken/b_test.go": {Data: []byte("package broken\nvar _ = missing\n")},
		"outdated":         {Data: []byte("sample TestRenamed: is long\n")},
		"empty":            {},
	}
	if err := os.CopyFS(".", module); err != nil {
		t.Fatal(err)
	}
}

// outputOf performs a run with the real go command.
func outputOf(r runner, args string) (string, error) {
	var out strings.Builder
	r.goCommand = "go"
	r.out = &out
	err := r.run(strings.Fields("-vet=off " + args))
	return out.String(), err
}

// TestRunner ensures that the verdict and the summary follow what the go command reports.
func TestRunner(t *testing.T) {
	enterSampleModule(t)
	for name, test := range map[string]struct {
		runner    runner
		args      string
		want      string
		wantError bool
	}{
		"skips":              {runner: runner{record: "list"}, args: "-run Pass|Root", want: "runs them.\n1 passed, 0 failed, 2 skipped\n"},
		"forbidden skips":    {runner: runner{forbidSkips: true}, args: "-run Root", want: "needs root\n0 passed, 2 failed", wantError: true},
		"a failure":          {args: "-run Pass|Fail", want: "wrong answer\n1 passed, 1 failed", wantError: true},
		"a crash":            {args: "-run Crash", want: "last words", wantError: true},
		"a panic":            {args: "-run Panic", want: "FAILED sample TestPanic panic: boom", wantError: true},
		"a build error":      {args: "./broken", want: "undefined: missing", wantError: true},
		"a mistyped package": {args: "./brokn", wantError: true},
		"a missing list":     {runner: runner{rerun: "missing"}, wantError: true},
		"an empty list":      {runner: runner{rerun: "empty"}, want: "lists no tests"},
		"an outdated list":   {runner: runner{rerun: "outdated"}, want: "TestRenamed has not run", wantError: true},
		"stress, only skips": {runner: runner{rounds: 2}, args: "-run Root", want: "0 passed, 0 failed, 2 skipped", wantError: true},
		"stress": {
			runner:    runner{rounds: 2, busyLoops: 1},
			args:      "-count=1 -run Pass|Sometimes",
			want:      "1 of 2: sample TestSometimes: sample_test.go",
			wantError: true,
		},
	} {
		out, err := outputOf(test.runner, test.args)
		if (err != nil) != test.wantError || !strings.Contains(out, test.want) || strings.Contains(out, "noise") {
			t.Errorf("%s: %v, want %q in:\n%s", name, err, test.want, out)
		}
	}
}

// TestRunner_Rerun ensures that the first two stages of continuous integration together run every test, or else fail.
func TestRunner_Rerun(t *testing.T) {
	enterSampleModule(t)
	if out, err := outputOf(runner{record: "list"}, "-run Pass|Long|RootA"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	t.Setenv("LONG", "1")
	out, err := outputOf(runner{rerun: "list", forbidSkips: true}, "")
	const want = "FAILED sample TestRootA was skipped: needs root\n2 passed, 1 failed, 0 skipped\n"
	if err == nil || !strings.HasSuffix(out, want) {
		t.Errorf("got %v, want an error and %q in:\n%s", err, want, out)
	}
}

// TestRunner_RerunSubtests ensures that the second stage runs the skipped subtests, and none that has passed in the first.
func TestRunner_RerunSubtests(t *testing.T) {
	enterSampleModule(t)
	if out, err := outputOf(runner{record: "list"}, "-run Whole|Seeds ./parts"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if err := os.Remove("parts/ran"); err != nil {
		t.Fatal(err)
	}

	t.Setenv("LONG", "1")
	if out, err := outputOf(runner{rerun: "list", forbidSkips: true}, ""); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	ran, err := os.ReadFile("parts/ran")
	if err != nil {
		t.Fatal(err)
	}
	const want = `TestWhole
TestWhole/part
TestSeeds/1
TestSeeds/twin#01
TestSeeds/a.b
TestSeeds/x:_(y|[z]\
TestSeeds/hash/2
TestSeeds/cidr/1
TestSeedsToo/10
`
	if string(ran) != want {
		t.Errorf("these tests have run:\n%s\nwant:\n%s", ran, want)
	}
}

// TestRunner_RerunMissesSubtest ensures that the second stage fails if a subtest is skipped again or has changed its name, although its
// function passes.
func TestRunner_RerunMissesSubtest(t *testing.T) {
	enterSampleModule(t)
	if out, err := outputOf(runner{record: "list"}, "-run Random|Root ./parts"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	t.Setenv("LONG", "1")
	out, err := outputOf(runner{rerun: "list", forbidSkips: true}, "")
	const want = "FAILED sample/parts TestRandom/seed has not run\nFAILED sample/parts TestRoot/part was skipped: needs root\n"
	if err == nil || !strings.Contains(out, want) {
		t.Errorf("got %v, want an error and %q in:\n%s", err, want, out)
	}
}
