package cmd

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// An importRule keeps some packages from importing others, although layers_test.go would let them.
// Each path stands for all packages below it too. Tests are exempt.
type importRule struct {
	statement string
	packages  []string // relative to the module
	except    []string // likewise
	forbidden []string
}

var importRules = []importRule{
	{
		statement: "the migration reaches the agent through the API, and shares only migration and adoptedfile with its monitor",
		packages:  []string{"ops/adopt"},
		except:    []string{"ops/adopt/adopted", "ops/adopt/internal/adopttest"},
		forbidden: []string{"postraft/ops/service", "postraft/ops/server", "postraft/ops/agent",
			"postraft/ops/adopt/adopted"},
	},
	{
		statement: "the agent leaves decisions about mail, and the wiring within a feature, to the features",
		packages:  []string{"ops/agent"},
		forbidden: []string{"postraft/dict/stale", "postraft/dict/fallback", "postraft/dict/mailaddr", "postraft/fsm/standby",
			"postraft/ops/route", "postraft/ops/watchedfiles/filewatch", "postraft/ops/source/dbsettings",
			"postraft/ops/source/fallbacks"},
	},
	{
		statement: "the model of Postfix works without a cluster",
		packages:  []string{"ops/route", "ops/check", "ops/postfix", "ops/relays"},
		except:    []string{"ops/relays/site", "ops/check/review"},
		forbidden: []string{"postraft/cluster", "github.com/hashicorp"},
	},
	{
		statement: "the console reaches other nodes through the service",
		packages:  []string{"ops/console/once"},
		forbidden: []string{"postraft/cluster"},
	},
	{
		statement: "only the API, its client, the console and their wiring know HTTP",
		packages:  []string{"ops"},
		except: []string{"ops/api", "ops/client", "ops/server", "ops/console", "ops/agent",
			"ops/adopt/internal/adopttest"},
		forbidden: []string{"net/http", "html"},
	},
	{
		statement: "only the agent has flags",
		packages:  []string{"ops"},
		except:    []string{"ops/agent"},
		forbidden: []string{"flag", "github.com/spf13"},
	},
}

// adoptSteps are packages below ops/adopt, each of which may import only those before it.
var adoptSteps = []string{"rollout", "observe", "load", "verify", "usage", "baseline", "plan", "importer", "exporter", "diff", "apply"}

// A sourceFile is a parsed Go file of the module.
type sourceFile struct {
	*ast.File
	path    string
	pkg     string // its import path
	isTest  bool
	imports []string
}

// parseSources returns the Go files below the given top-level directories, without test data.
func parseSources(t *testing.T, dirs ...string) []sourceFile {
	t.Helper()
	all, err := parseModule()
	if err != nil {
		t.Fatal(err)
	}
	var files []sourceFile
	for _, dir := range dirs {
		before := len(files)
		for _, file := range all {
			if under(file.path, dir) {
				files = append(files, file)
			}
		}
		if len(files) == before {
			t.Fatalf("%s has no Go files", dir)
		}
	}
	return files
}

// parseModule parses the Go files once for all tests, which must not change them.
var parseModule = sync.OnceValues(func() ([]sourceFile, error) {
	var files []sourceFile
	module := os.DirFS("..")
	visit := func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.Name() == "testdata" {
			return fs.SkipDir
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		text, err := fs.ReadFile(module, path)
		if err != nil {
			return err
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), path, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		file := sourceFile{
			File:   parsed,
			path:   path,
			pkg:    "postraft/" + filepath.Dir(path),
			isTest: strings.HasSuffix(path, "_test.go"),
		}
		for _, spec := range parsed.Imports {
			name, _ := strconv.Unquote(spec.Path.Value)
			file.imports = append(file.imports, name)
		}
		files = append(files, file)
		return nil
	}
	for _, dir := range []string{"cluster", "cmd", "dict", "fsm", "ops", "proxy"} {
		if err := fs.WalkDir(module, dir, visit); err != nil {
			return nil, err
		}
	}
	return files, nil
})

// TestImports_Rules ensures that the packages below ops follow importRules.
func TestImports_Rules(t *testing.T) {
	for _, file := range parseSources(t, "ops") {
		if file.isTest {
			continue
		}
		for _, rule := range importRules {
			if !under(file.path, rule.packages...) || under(file.path, rule.except...) {
				continue
			}
			for _, name := range file.imports {
				if under(name, rule.forbidden...) {
					t.Errorf("%s imports %s, but %s", file.path, name, rule.statement)
				}
			}
		}
	}
}

// TestImports_AdoptSteps ensures that no step of a migration imports a later one.
func TestImports_AdoptSteps(t *testing.T) {
	position := func(pkg string) int {
		below := strings.TrimPrefix(pkg, "postraft/ops/adopt/")
		return slices.Index(adoptSteps, strings.TrimPrefix(below, "internal/"))
	}
	for _, file := range parseSources(t, "ops/adopt") {
		if file.isTest || position(file.pkg) < 0 {
			continue
		}
		for _, name := range file.imports {
			if position(name) > position(file.pkg) {
				t.Errorf("%s imports %s, which is a later step", file.path, name)
			}
		}
	}
}

// TestImports_Commands ensures that no group of commands imports another, that each shared package imports only those before it, and that
// package screen knows nothing of commands.
func TestImports_Commands(t *testing.T) {
	const cli = "postraft/cmd/internal/cli"
	shared := []string{"hint", "screen", "cmderr", "describe", "app", "tableexport"}
	for _, file := range parseSources(t, "cmd/internal/cli") {
		if file.isTest || file.pkg == cli {
			continue
		}
		allowed := shared
		if position := slices.Index(shared, filepath.Base(file.pkg)); position >= 0 {
			allowed = shared[:position]
		}
		for _, name := range file.imports {
			if under(name, cli) && !slices.Contains(allowed, filepath.Base(name)) {
				t.Errorf("%s imports %s, but of the packages below cli it may import only %v", file.path, name, allowed)
			}
			if file.pkg == cli+"/screen" && under(name, "github.com/spf13", "postraft/ops/client", cli) {
				t.Errorf("%s imports %s, but the screen knows nothing of commands", file.path, name)
			}
		}
	}
}

// TestWritePath_NoShortcuts ensures that the server cannot reach a node or its state machine, and that the only caller of
// tables.Node.Execute is service.Session.Submit. So every change passes authorization and the guards.
func TestWritePath_NoShortcuts(t *testing.T) {
	for _, file := range parseSources(t, "ops") {
		if file.isTest || under(file.pkg, "postraft/ops/tables", "postraft/ops/opstest") {
			continue
		}
		if under(file.pkg, "postraft/ops/source/internal/reader", "postraft/ops/source/internal/tablecf") {
			continue // These know no node. Their method Apply expands a result_format.
		}
		isServer := under(file.pkg, "postraft/ops/server", "postraft/ops/console")
		ast.Inspect(file.File, func(node ast.Node) bool {
			call, isCall := node.(*ast.CallExpr)
			if isCall && writesDirectly(call) && file.path != "ops/service/submit.go" {
				t.Errorf("%s changes tables without service.Session.Submit", file.path)
			}
			if isCall && isServer && slices.Contains([]string{"Node", "FSM", "Unrestricted"}, methodName(call)) {
				t.Errorf("%s calls %s, instead of package service", file.path, methodName(call))
			}
			return true
		})
	}
}

// writesDirectly reports whether a call looks like cluster.Node.Apply or tables.Node.Execute.
func writesDirectly(call *ast.CallExpr) bool {
	return methodName(call) == "Apply" && len(call.Args) == 2 || methodName(call) == "Execute" && len(call.Args) == 3
}

func methodName(call *ast.CallExpr) string {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	return selector.Sel.Name
}

// TestFileWriters_OnlyOne ensures that no package besides safefile publishes a file under a new name, as an atomic writer must.
func TestFileWriters_OnlyOne(t *testing.T) {
	// These move a complete file or a socket, and write nothing under a temporary name.
	movers := []string{"cluster/store/dir.go", "cluster/internal/disk/setaside.go", "cmd/internal/setup/switch.go", "ops/host/fsutil/socket.go",
		"ops/adopt/adoptedfile/versions.go"}
	for _, file := range parseSources(t, "cmd/internal/cli", "cmd/internal/setup", "cmd/postraft", "cmd/postraft-proxymap",
		"cluster", "fsm", "proxy", "dict", "ops") {
		if file.isTest || file.pkg == "postraft/dict/base/safefile" || slices.Contains(movers, file.path) {
			continue
		}
		ast.Inspect(file.File, func(node ast.Node) bool {
			call, isCall := node.(*ast.CallExpr)
			if isCall && slices.Contains([]string{"os.Rename", "unix.Renameat"}, types.ExprString(call.Fun)) {
				t.Errorf("%s calls %s, instead of package safefile", file.path, types.ExprString(call.Fun))
			}
			return true
		})
	}
}

// TestLayout ensures that each package says what it is for.
func TestLayout(t *testing.T) {
	documented := map[string]bool{}
	for _, file := range parseSources(t, "ops", "cmd/internal", "cmd/e2e", "cmd/postraft") {
		documented[file.pkg] = documented[file.pkg] || file.Doc != nil
	}
	for pkg, hasComment := range documented {
		if !hasComment {
			t.Errorf("%s has no package comment", pkg)
		}
	}
}
