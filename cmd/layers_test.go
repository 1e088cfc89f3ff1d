package cmd

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A layerRule restricts the direct imports of a package below ops. It does not apply to tests.
type layerRule struct {
	ops       []string // the only packages below ops that it may import, relative to ops
	forbidden []string // other packages that it must not import, with all below them
}

var (
	web      = []string{"net/http", "html"}
	flags    = []string{"flag", "github.com/spf13"}
	clusters = []string{"postraft/cluster", "postraft/fsm", "github.com/hashicorp"}

	// The front ends reach tables only through service. They import tables for the types of its requests and results.
	frontEnd = []string{"api", "internal/server/gate", "internal/service", "tables", "route", "keyring", "internal/role", "internal/task",
		"internal/auth"}
)

// layers has the rules of the packages below ops. A package that is not listed may import no other of them.
var layers = map[string]layerRule{
	"api":    {ops: []string{"tables"}, forbidden: flags},
	"client": {ops: []string{"api", "tables", "route", "keyring", "internal/loginuser"}, forbidden: flags},

	"tables": {
		ops: []string{"tables/internal/changeset", "tables/internal/commit", "tables/internal/replica", "tables/internal/threeway",
			"internal/bans/hold"},
		forbidden: slices.Concat(web, flags),
	},
	"internal/bans/hold":        {forbidden: clusters},
	"tables/internal/changeset": {forbidden: []string{"postraft/cluster"}},
	"tables/internal/commit":    {ops: []string{"tables/internal/changeset"}},
	"tables/internal/replica":   {ops: []string{"tables/internal/changeset"}},
	"tables/internal/threeway":  {forbidden: clusters},

	"route": {
		ops: []string{"route/conf", "route/restriction", "route/internal/local", "route/internal/mailaddr",
			"route/internal/smtp"},
		forbidden: slices.Concat(web, flags, clusters),
	},
	"route/conf": {
		ops:       []string{"route/restriction", "route/internal/mailaddr", "internal/parameter"},
		forbidden: slices.Concat(web, flags, clusters),
	},
	"internal/catalog":        {forbidden: clusters},
	"internal/stamp":          {forbidden: clusters},
	"internal/lagfilter":      {forbidden: clusters},
	"internal/parameter":      {forbidden: clusters},
	"route/internal/local":    {ops: []string{"route/internal/mailaddr"}, forbidden: clusters},
	"route/restriction":       {forbidden: clusters},
	"route/internal/mailaddr": {},
	"route/internal/smtp":     {},

	"check": {
		ops:       []string{"api", "route", "route/conf", "route/restriction", "internal/cost", "internal/parameter", "internal/postfix"},
		forbidden: slices.Concat(web, flags, []string{"postraft/cluster", "github.com/hashicorp"}),
	},

	"internal/service": {
		ops: []string{"api", "check", "tables", "route", "keyring", "internal/postfix", "internal/role", "internal/task",
			"internal/tenant", "internal/listing", "internal/domains", "internal/bans", "internal/auth", "internal/board",
			"internal/review", "internal/staleness", "internal/site", "internal/people", "internal/adopted"},
		forbidden: slices.Concat(web, flags),
	},
	"internal/review": {
		ops:       []string{"api", "check", "tables", "route", "internal/auth", "internal/postfix", "internal/site", "internal/staleness"},
		forbidden: slices.Concat(web, flags),
	},
	"internal/site": {
		ops:       []string{"api", "route", "route/conf", "internal/board", "internal/postfix", "internal/role", "internal/task"},
		forbidden: slices.Concat(web, flags),
	},
	"internal/auth":  {ops: []string{"api", "tables", "internal/role"}, forbidden: slices.Concat(web, flags)},
	"internal/board": {ops: []string{"internal/task"}, forbidden: slices.Concat(web, flags)},

	"internal/server": {ops: []string{"api", "internal/service", "internal/apicert", "internal/fsutil",
		"internal/server/gate", "internal/server/apiv0", "internal/server/apiv1", "internal/server/console"}},
	"internal/server/gate":  {ops: []string{"api", "internal/auth", "internal/loginuser", "internal/service"}},
	"internal/server/apiv0": {ops: frontEnd},
	"internal/server/apiv1": {ops: slices.Concat(frontEnd, []string{"internal/bans", "internal/people"})},
	"internal/server/console": {ops: slices.Concat(frontEnd, []string{"internal/listing", "internal/domains", "internal/theme",
		"internal/site", "internal/people", "internal/server/console/upload", "internal/server/console/wording"})},
	"internal/server/console/upload":  {forbidden: slices.Concat(web, clusters)},
	"internal/server/console/wording": {ops: []string{"api"}, forbidden: web},

	"sourcesync": {ops: []string{"api", "client", "tables", "internal/auth", "internal/board", "internal/service", "internal/task",
		"internal/filestate"}, forbidden: web},
	"filewatch":         {ops: []string{"internal/filestate", "api", "tables", "internal/task", "internal/fsutil"}, forbidden: web},
	"internal/adopted":  {ops: []string{"api", "internal/board", "internal/cfedit", "internal/postfix"}, forbidden: web},
	"internal/cfedit":   {forbidden: clusters},
	"internal/bans":     {ops: []string{"internal/bans/hold", "api", "tables", "internal/task"}, forbidden: web},
	"internal/mirror":   {ops: []string{"api", "tables", "internal/task", "internal/fsutil"}, forbidden: web},
	"internal/autosave": {ops: []string{"api", "internal/task", "internal/fsutil"}, forbidden: web},

	"internal/postfix":   {ops: []string{"api", "route", "route/conf", "route/restriction", "internal/parameter"}, forbidden: slices.Concat(web, clusters)},
	"internal/role":      {forbidden: web},
	"internal/tenant":    {forbidden: slices.Concat(web, clusters)},
	"internal/stalerule": {ops: []string{"internal/postfix", "route/conf", "route/restriction"}, forbidden: slices.Concat(web, clusters)},
	"internal/staleness": {ops: []string{"api", "internal/postfix", "internal/stalerule", "internal/task"}, forbidden: web},
	"internal/listing":   {ops: []string{"tables"}, forbidden: web},
	"internal/domains":   {ops: []string{"api", "tables", "route", "internal/role"}, forbidden: web},
	"internal/people":    {ops: []string{"api", "tables", "route", "internal/domains", "internal/role"}, forbidden: web},
	"internal/loginuser": {forbidden: clusters},
	"internal/cost":      {forbidden: clusters},
	"internal/theme":     {forbidden: clusters},
	"internal/monitor":   {ops: []string{"api", "internal/theme"}},
	"internal/apicert":   {ops: []string{"api"}},
	"internal/task":      {ops: []string{"api"}},
	"internal/fsutil":    {ops: []string{"api"}},
	"internal/opstest":   {ops: []string{"tables"}},

	"internal/standbycopy": {ops: []string{"internal/task"}, forbidden: web},
	"internal/filestate":   {ops: []string{"api"}},

	"keyring": {ops: []string{"api"}},
	"adopt": {ops: []string{"api", "client", "tables", "sourcesync", "internal/mirror", "internal/cost",
		"adopt/internal/rollout", "internal/adopted", "internal/cfedit"}},
	"adopt/internal/rollout": {ops: []string{"api"}, forbidden: web},
	"agent": {ops: []string{"api", "client", "tables", "keyring", "sourcesync", "filewatch", "internal/service", "internal/staleness",
		"internal/server", "internal/mirror", "internal/autosave", "internal/postfix", "internal/monitor", "internal/apicert",
		"internal/task", "internal/fsutil", "internal/adopted", "internal/bans", "internal/auth", "internal/board",
		"internal/standbycopy", "internal/filestate"}},
}

// deprecatedPackages exist only for programs that were written against earlier releases.
var deprecatedPackages = []string{"postraft/ops", "postraft/ops/watch"}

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
	for _, dir := range dirs {
		if err := fs.WalkDir(module, dir, visit); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// TestImports_Layers ensures that each package below ops follows its rule in layers.
func TestImports_Layers(t *testing.T) {
	for _, file := range parseSources(t, "ops") {
		if file.isTest || slices.Contains(deprecatedPackages, file.pkg) {
			continue
		}
		rule := layers[strings.TrimPrefix(file.pkg, "postraft/ops/")]
		for _, name := range file.imports {
			relative, isOps := strings.CutPrefix(name, "postraft/ops/")
			isOpenToAll := slices.Contains([]string{"internal/catalog", "internal/stamp", "internal/lagfilter"}, relative)
			if isOps && !isOpenToAll && !slices.Contains(rule.ops, relative) || under(name, rule.forbidden...) {
				t.Errorf("%s imports %s, which its package must not know", file.path, name)
			}
		}
	}
}

// TestImports_Deprecated ensures that the project does not use the deprecated packages itself.
func TestImports_Deprecated(t *testing.T) {
	for _, file := range parseSources(t, "cmd", "ops") {
		for _, name := range file.imports {
			if slices.Contains(deprecatedPackages, name) && !slices.Contains(deprecatedPackages, file.pkg) {
				t.Errorf("%s imports the deprecated package %s", file.path, name)
			}
		}
	}
}

// TestWritePath_NoShortcuts ensures that the server cannot reach a node or its state machine, and that the only caller of
// tables.Node.Execute is service.Session.Submit. So every change passes authorization and the guards.
func TestWritePath_NoShortcuts(t *testing.T) {
	for _, file := range parseSources(t, "ops") {
		if file.isTest || under(file.pkg, "postraft/ops/tables", "postraft/ops/internal/opstest") {
			continue
		}
		isServer := under(file.pkg, "postraft/ops/internal/server")
		ast.Inspect(file.File, func(node ast.Node) bool {
			call, isCall := node.(*ast.CallExpr)
			if isCall && writesDirectly(call) && file.path != "ops/internal/service/submit.go" {
				t.Errorf("%s changes tables without service.Session.Submit", file.path)
			}
			if isCall && isServer && slices.Contains([]string{"Node", "FSM"}, methodName(call)) {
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

// TestBubbles_ThroughTestkit ensures that no test calls synctest.Test, which can crash the race detector; see testkit.InBubble.
func TestBubbles_ThroughTestkit(t *testing.T) {
	for _, file := range parseSources(t, "cmd", "cluster", "fsm", "proxy", "dict", "ops") {
		if file.pkg == "postraft/dict/testkit" || !slices.Contains(file.imports, "testing/synctest") {
			continue
		}
		ast.Inspect(file.File, func(node ast.Node) bool {
			call, isCall := node.(*ast.CallExpr)
			if isCall && methodName(call) == "Test" {
				t.Errorf("%s calls synctest.Test, instead of testkit.InBubble or testkit.Simulate", file.path)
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
