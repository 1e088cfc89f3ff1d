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
	frontEnd = []string{"api", "internal/server/gate", "internal/service", "tables", "route", "keyring", "internal/postfix/role", "internal/task",
		"internal/access/auth"}
)

// layers has the rules of the packages below ops. A package that is not listed may import no other of them.
var layers = map[string]layerRule{
	"api":    {ops: []string{"tables"}, forbidden: flags},
	"client": {ops: []string{"api", "tables", "route", "keyring", "internal/access/loginuser", "internal/hostmemory"}, forbidden: flags},

	"tables": {
		ops: []string{"tables/internal/changeset", "tables/internal/commit", "tables/internal/replica", "internal/threeway",
			"internal/hold"},
		forbidden: slices.Concat(web, flags),
	},
	"internal/hold":             {forbidden: clusters},
	"tables/internal/changeset": {forbidden: []string{"postraft/cluster"}},
	"tables/internal/commit":    {ops: []string{"tables/internal/changeset"}},
	"tables/internal/replica":   {ops: []string{"tables/internal/changeset"}},
	"internal/threeway":         {forbidden: clusters},

	"route": {
		ops: []string{"route/conf", "route/restriction", "route/internal/local", "route/internal/mailaddr",
			"route/internal/smtp"},
		forbidden: slices.Concat(web, flags, clusters),
	},
	"route/conf": {
		ops:       []string{"route/restriction", "route/internal/mailaddr", "internal/postfix/parameter"},
		forbidden: slices.Concat(web, flags, clusters),
	},
	"internal/postfix/catalog":   {forbidden: clusters},
	"internal/postfix/stamp":     {forbidden: clusters},
	"internal/postfix/lagfilter": {forbidden: clusters},
	"internal/postfix/parameter": {forbidden: clusters},
	"route/internal/local":       {ops: []string{"route/internal/mailaddr"}, forbidden: clusters},
	"route/restriction":          {forbidden: clusters},
	"route/internal/mailaddr":    {},
	"route/internal/smtp":        {},

	"check":                    checkRule("engine", "offline", "settings"),
	"check/internal/model":     checkRule(),
	"check/internal/findings":  checkRule(),
	"check/internal/pass":      checkRule(),
	"check/internal/lint":      checkRule(),
	"check/internal/aliases":   checkRule(),
	"check/internal/effects":   checkRule(),
	"check/internal/services":  checkRule(),
	"check/internal/settings":  checkRule(),
	"check/internal/engine":    checkRule("lint", "aliases", "effects", "services", "settings"),
	"check/internal/offline":   checkRule("engine", "settings"),
	"check/internal/checktest": {ops: []string{"api", "check", "route", "route/conf"}},

	"internal/service": {
		ops: []string{"api", "check", "tables", "route", "keyring", "internal/postfix/mta", "internal/postfix/role", "internal/postfix/nearmiss",
			"internal/task", "internal/feature/database/fallbacks",
			"internal/access/tenant", "internal/feature/helpdesk/listing", "internal/feature/helpdesk/domains", "internal/feature/bans", "internal/access/auth", "internal/board",
			"internal/service/verdict", "internal/feature/review", "internal/feature/stale/staleness", "internal/postfix/site", "internal/feature/helpdesk/people", "internal/feature/adopted"},
		forbidden: slices.Concat(web, flags),
	},
	"internal/service/verdict": {ops: []string{"api"}, forbidden: slices.Concat(web, flags)},
	"internal/feature/review": {
		ops: []string{"internal/feature/database/fallbacks",
			"api", "check", "tables", "route", "internal/access/auth", "internal/postfix/mta", "internal/postfix/site", "internal/feature/stale/staleness"},
		forbidden: slices.Concat(web, flags),
	},
	"internal/postfix/site": {
		ops:       []string{"api", "route", "route/conf", "internal/board", "internal/postfix/mta", "internal/postfix/role", "internal/task"},
		forbidden: slices.Concat(web, flags),
	},
	"internal/access/auth": {ops: []string{"api", "tables", "internal/postfix/role"}, forbidden: slices.Concat(web, flags)},
	"internal/board":       {ops: []string{"internal/task"}, forbidden: slices.Concat(web, flags)},

	"internal/server": {ops: []string{"api", "internal/service", "internal/access/apicert", "internal/fsutil",
		"internal/server/gate", "internal/server/apiv0", "internal/server/apiv1", "internal/feature/console"}},
	"internal/server/gate":  {ops: []string{"api", "internal/access/auth", "internal/access/loginuser", "internal/service"}},
	"internal/server/apiv0": {ops: frontEnd},
	"internal/server/apiv1": {ops: slices.Concat(frontEnd, []string{"internal/feature/bans", "internal/feature/helpdesk/people"})},
	"internal/feature/console": {ops: slices.Concat(frontEnd, []string{"internal/feature/helpdesk/listing", "internal/feature/helpdesk/domains", "internal/server/theme",
		"internal/postfix/site", "internal/feature/helpdesk/people", "internal/feature/console/upload", "internal/feature/console/wording"})},
	"internal/feature/console/upload":  {forbidden: slices.Concat(web, clusters)},
	"internal/feature/console/wording": {ops: []string{"api"}, forbidden: web},

	"sourcesync": {ops: []string{"api", "client", "tables", "internal/access/auth", "internal/board", "internal/service", "internal/task",
		"internal/filestate"}, forbidden: web},
	"filewatch": {ops: []string{"internal/filestate", "api", "tables", "internal/task", "internal/fsutil"}, forbidden: web},
	"internal/feature/adopted": {
		ops: []string{"api", "route/restriction", "internal/board", "internal/postfix/cfedit", "internal/postfix", "internal/postfix/mta", "internal/postfix/site",
			"internal/threeway", "internal/feature/database/dbsettings", "route/conf"},
		forbidden: web,
	},
	"internal/postfix/localtarget": {forbidden: clusters},
	"internal/postfix/dbfile":      {forbidden: clusters},
	"internal/acl":                 {forbidden: clusters},

	"internal/postfix/cfedit": {forbidden: clusters},
	"internal/feature/bans":   {ops: []string{"internal/hold", "api", "tables", "internal/task"}, forbidden: web},
	"internal/feature/mirror": {ops: []string{"api", "tables", "route", "route/conf", "internal/task", "internal/fsutil"}, forbidden: web},
	"internal/autosave":       {ops: []string{"api", "internal/task", "internal/fsutil"}, forbidden: web},

	"internal/postfix/mta":              {ops: []string{"api", "route", "route/conf", "route/restriction", "internal/task"}, forbidden: slices.Concat(web, clusters)},
	"internal/postfix":                  {ops: []string{"internal/postfix/parameter"}, forbidden: slices.Concat(web, clusters)},
	"internal/postfix/role":             {forbidden: web},
	"internal/access/tenant":            {forbidden: slices.Concat(web, clusters)},
	"internal/feature/stale/stalerule":  {ops: []string{"internal/postfix/mta", "route/conf", "route/restriction"}, forbidden: slices.Concat(web, clusters)},
	"internal/feature/stale/staleness":  {ops: []string{"api", "internal/postfix/mta", "internal/feature/stale/stalerule", "internal/feature/stale/forecast", "route/conf"}, forbidden: web},
	"internal/feature/stale/forecast":   {ops: []string{"internal/postfix/mta", "internal/feature/stale/stalerule", "route", "route/conf"}, forbidden: slices.Concat(web, clusters)},
	"internal/feature/helpdesk/listing": {ops: []string{"tables"}, forbidden: web},
	"internal/feature/helpdesk/domains": {ops: []string{"api", "tables", "route", "internal/postfix/role"}, forbidden: web},
	"internal/feature/helpdesk/people":  {ops: []string{"api", "tables", "route", "internal/feature/helpdesk/domains", "internal/postfix/role"}, forbidden: web},
	"internal/access/loginuser":         {forbidden: clusters},
	"internal/postfix/cost":             {forbidden: clusters},
	"internal/server/theme":             {forbidden: clusters},
	"internal/server/monitor":           {ops: []string{"api", "internal/server/theme"}},
	"internal/access/apicert":           {ops: []string{"api"}},
	"internal/task":                     {ops: []string{"api"}},
	"internal/fsutil":                   {ops: []string{"api"}},
	"internal/opstest":                  {ops: []string{"tables"}},

	"internal/feature/standby/standbycopy": {ops: []string{"internal/task"}, forbidden: web},
	"internal/hostmemory":                  {},
	"internal/filestate":                   {ops: []string{"api"}},

	"keyring":                 {ops: []string{"api"}},
	"adopt":                   adoptRule(""),
	"adopt/internal/observe":  adoptRule("observe"),
	"adopt/internal/load":     adoptRule("load"),
	"adopt/internal/verify":   adoptRule("verify"),
	"adopt/internal/plan":     adoptRule("plan"),
	"adopt/internal/importer": adoptRule("importer"),
	"adopt/internal/exporter": adoptRule("exporter"),
	"adopt/internal/diff":     adoptRule("diff"),
	"adopt/internal/apply":    adoptRule("apply"),
	"adopt/internal/adopttest": {ops: []string{"client", "sourcesync", "internal/server", "internal/service", "internal/feature/adopted",
		"internal/postfix", "adopt/internal/observe"}},
	"adopt/internal/rollout":               {ops: []string{"api"}, forbidden: web},
	"internal/feature/database/dbsettings": {ops: []string{"internal/task"}, forbidden: web},
	"internal/feature/database/fallbacks":  {ops: []string{"api", "internal/task"}, forbidden: web},
	"internal/feature/database/dependency": {ops: []string{"api", "route/conf", "internal/postfix/mta"}, forbidden: web},
	"internal/feature/database/rehearsal": {
		ops:       []string{"api", "route", "route/conf", "internal/postfix/mta", "internal/feature/database/dependency", "internal/feature/stale/forecast"},
		forbidden: web,
	},
	"agent": {ops: []string{"internal/feature/database/rehearsal", "internal/feature/database/fallbacks", "internal/feature/database/dependency", "internal/hostmemory",
		"internal/feature/database/dbsettings",
		"api", "client", "tables", "keyring", "sourcesync", "filewatch", "internal/service", "internal/feature/stale/staleness",
		"internal/server", "internal/feature/mirror", "internal/autosave", "internal/postfix/mta", "internal/server/monitor", "internal/access/apicert",
		"internal/task", "internal/fsutil", "internal/feature/adopted", "internal/feature/bans", "internal/access/auth", "internal/board",
		"internal/feature/standby/standbycopy", "internal/filestate", "internal/postfix/site"}},
}

// checkRule returns the rule for a package of check. Besides the shared ones, it may import only the named packages below check/internal.
func checkRule(siblings ...string) layerRule {
	rule := layerRule{
		ops: []string{"api", "route", "route/conf", "route/restriction", "internal/postfix/cost", "internal/postfix/parameter",
			"internal/postfix/mta", "internal/postfix/nearmiss", "internal/spelling", "internal/hostmemory"},
		forbidden: slices.Concat(web, flags, []string{"postraft/cluster", "github.com/hashicorp"}),
	}
	for _, name := range append(siblings, "model", "findings", "pass") {
		rule.ops = append(rule.ops, "check/internal/"+name)
	}
	return rule
}

// adoptRule returns the rule for one step of adopt, which may import only the steps before it. The public package is step "".
func adoptRule(step string) layerRule {
	rule := layerRule{
		ops: []string{"api", "client", "tables", "sourcesync", "internal/feature/mirror", "internal/feature/adopted", "internal/postfix/cost",
			"internal/postfix/cfedit", "internal/postfix", "internal/postfix/mta", "internal/feature/stale/stalerule", "internal/feature/stale/forecast",
			"internal/feature/database/dbsettings", "route/conf"},
		forbidden: slices.Concat(web, flags),
	}
	steps := []string{"rollout", "observe", "load", "verify", "plan", "importer", "exporter", "diff", "apply", ""}
	for _, earlier := range steps[:slices.Index(steps, step)] {
		rule.ops = append(rule.ops, "adopt/internal/"+earlier)
	}
	return rule
}

// rooms lists the folders below ops from the lowest to the highest. A package may import only its own room and lower ones.
var rooms = [][]string{
	{"internal/postfix"}, {"internal/hold"}, {"internal/threeway"}, {"tables"}, {"route"}, {"api"}, {"keyring"},
	{"internal/acl", "internal/filestate", "internal/fsutil", "internal/hostmemory", "internal/spelling", "internal/task"},
	{"internal/access"}, {"client"},
	{"internal/postfix/mta", "internal/postfix/site", "internal/board", "internal/autosave", "internal/feature/mirror",
		"internal/feature/adopted", "internal/feature/standby", "internal/feature/database"},
	{"internal/feature/stale", "internal/feature/database/rehearsal"}, {"check"},
	{"internal/service", "internal/feature/bans", "internal/feature/review", "internal/feature/helpdesk"},
	{"internal/server", "internal/feature/console"}, {"filewatch"}, {"sourcesync"}, {"adopt"}, {"agent"},
}

// roomOf returns the index of the highest room that has a package, or -1.
func roomOf(pkg string) int {
	found := -1
	for i, folders := range rooms {
		for _, folder := range folders {
			if under(pkg, "postraft/ops/"+folder) {
				found = i
			}
		}
	}
	return found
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
			isOpenToAll := slices.Contains([]string{"internal/postfix", "internal/postfix/catalog", "internal/postfix/stamp", "internal/postfix/lagfilter",
				"internal/postfix/localtarget", "internal/postfix/dbfile", "internal/acl"}, relative)
			if isOps && !isOpenToAll && !slices.Contains(rule.ops, relative) || under(name, rule.forbidden...) {
				t.Errorf("%s imports %s, which its package must not know", file.path, name)
			}
		}
	}
}

// TestImports_Rooms ensures that the folders below ops import one way, whatever layers allows a single package.
func TestImports_Rooms(t *testing.T) {
	for _, file := range parseSources(t, "ops") {
		if file.isTest || slices.Contains(deprecatedPackages, file.pkg) || under(file.pkg, "postraft/ops/internal/opstest") {
			continue
		}
		room := roomOf(file.pkg)
		if room < 0 {
			t.Errorf("%s is in none of the rooms", file.path)
			continue
		}
		for _, name := range file.imports {
			if imported := roomOf(name); imported > room {
				t.Errorf("%s imports %s, but %s is a higher room than %s", file.path, name, rooms[imported], rooms[room])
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
		isServer := under(file.pkg, "postraft/ops/internal/server", "postraft/ops/internal/feature/console")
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

// TestFileWriters_OnlyOne ensures that no package besides safefile publishes a file under a new name, as an atomic writer must.
func TestFileWriters_OnlyOne(t *testing.T) {
	// These move an existing file aside or a socket into place, and write none.
	movers := []string{"cluster/store/dir.go", "cmd/internal/setup/switch.go", "ops/internal/fsutil/socket.go"}
	for _, file := range parseSources(t, "cmd/internal/cli", "cmd/internal/setup", "cmd/postraft", "cmd/postraft-proxymap",
		"cluster", "fsm", "proxy", "dict", "ops") {
		if file.isTest || file.pkg == "postraft/dict/safefile" || slices.Contains(movers, file.path) {
			continue
		}
		ast.Inspect(file.File, func(node ast.Node) bool {
			call, isCall := node.(*ast.CallExpr)
			if isCall && slices.Contains([]string{"os.Rename", "unix.Renameat", "private.ReplaceFile"}, types.ExprString(call.Fun)) {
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
