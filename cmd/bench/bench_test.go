package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == minimalCommand {
		main()
	}
	kit.Main(m)
}

// TestRun_Scenarios ensures that scenarios measure something, also without a program to compare with.
func TestRun_Scenarios(t *testing.T) {
	testkit.Long(t)
	bin := filepath.Dir(kit.Program(t, "postraft"))
	for _, test := range []struct{ path, only, lastRow string }{
		{os.Getenv("PATH"), "lookups", `(?ms)minimal server +ratio.*^  64 +[1-9]\d*/s, p99 `},
		{os.Getenv("PATH"), "mail", `(?ms)^  minimal server +[1-9].*^  lmdb: +[1-9]\d*/s |^LEFT OUT: this scenario needs root`},
		{os.Getenv("PATH"), "propagation", `(?m)^  \d\S*s \(`},
		{os.Getenv("PATH"), "site", `(?m)^  many, local files +[1-9]\d*/s |^LEFT OUT: this scenario needs root`},
		{os.Getenv("PATH"), "sql", `(?m)^  queries a message, at 1/s +[1-9]|^LEFT OUT: this scenario needs root`},
		{os.Getenv("PATH"), "postfixadmin", `(?m)^  queries a message, at 1/s +[1-9]|^LEFT OUT: this scenario needs root`},
		{os.Getenv("PATH"), "standby", `(?m)^  [1-9]\d*/s +[1-9]\d*/s |^LEFT OUT: this scenario needs root`},
		{os.Getenv("PATH"), "caches", `(?m)^  1 +[1-9]\d*/s, p99 |^LEFT OUT: this scenario needs root`},
		{bin, "updates", `(?m)^  256 +[1-9]\d*/s, p99 `}, // without etcd
	} {
		t.Setenv("PATH", test.path)
		var out strings.Builder
		args := []string{"--bin", bin, "--only", test.only, "--rounds", "1", "--time", "50ms", "--messages", "50", "--mailboxes", "2000"}
		err := run(t.Context(), args, &out)
		t.Log(out.String())
		if err != nil {
			t.Fatal(err)
		}
		if !regexp.MustCompile(test.lastRow).MatchString(out.String()) {
			t.Errorf("no row like %s", test.lastRow)
		}
	}
}

// TestRunScenario_FailedStep ensures that a step which fails ends its scenario with an error, and that the cleanups still run.
func TestRunScenario_FailedStep(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	var reached []string
	failing := scenario{run: func(b *bench) {
		b.Cleanup(func() { reached = append(reached, "cleanup") })
		b.writeSource(b.path("missing/source"), 1, 0)
		reached = append(reached, "next step")
	}}
	err := runScenario(failing, &bench{scope: &scope{ctx: t.Context()}})
	if err == nil || !strings.Contains(err.Error(), "missing/source") || strings.Join(reached, ", ") != "cleanup" {
		t.Errorf("got the error %v, and reached %q", err, reached)
	}
}

// TestRun_UnknownScenario ensures that a misspelt name measures nothing.
func TestRun_UnknownScenario(t *testing.T) {
	var out strings.Builder
	if err := run(t.Context(), []string{"--only", "lookups,lokups"}, &out); err == nil || out.Len() > 0 {
		t.Errorf("error %v, output %q", err, out.String())
	}
}
