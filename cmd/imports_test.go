// Package cmd holds the programs. Its tests enforce the structure of the module.
package cmd

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// mayImport lists, for each top-level package with all below it, the other packages and the modules that its shipped code may
// import. The standard library is open to all. cmd puts the packages together and may import everything.
var mayImport = map[string][]string{
	"dict":    {"golang.org/x/text", "golang.org/x/net/idna", "golang.org/x/sys/unix", "github.com/zeebo/xxh3"},
	"fsm":     {"postraft/dict", "github.com/zeebo/xxh3"},
	"cluster": {"postraft/fsm", "postraft/dict", "github.com/hashicorp", "go.etcd.io/bbolt", "golang.org/x"},
	"proxy":   {"postraft/dict", "golang.org/x/sys", "github.com/spf13/pflag", "github.com/hashicorp/golang-lru/v2"},
	"ops": {"postraft/dict", "postraft/fsm", "postraft/cluster", "postraft/proxy", "golang.org/x/net", "golang.org/x/sys",
		"github.com/spf13/pflag", "github.com/prometheus/client_golang", "github.com/fsnotify/fsnotify", "golang.org/x/text",
		"github.com/zeebo/xxh3", "github.com/go-sql-driver/mysql", "github.com/jackc/pgx/v5", "github.com/go-ldap/ldap/v3",
		"github.com/go-asn1-ber/asn1-ber", "golang.org/x/sync"},
}

// TestImports_OneWay ensures that each package imports only what the table allows, so that proxy knows tables and never
// raft, and nothing imports cmd. Tests may reach further than shipped code
// outside the module, and inside it only to dict.
func TestImports_OneWay(t *testing.T) {
	seen := 0
	for pkg, allowed := range mayImport {
		root := filepath.Join("..", pkg)
		err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
			if err != nil {
				return err
			}
			seen++
			for _, spec := range file.Imports {
				name, err := strconv.Unquote(spec.Path.Value)
				if err != nil {
					return err
				}
				ours := name == "postraft" || strings.HasPrefix(name, "postraft/")
				isTest := strings.HasSuffix(path, "_test.go")
				if isTest && under(name, "postraft/dict") {
					continue // It has the test kit.
				}
				if under(name, "postraft/"+pkg) || under(name, allowed...) || !ours && (isTest || standard(name)) {
					continue
				}
				t.Errorf("%s imports %s, which the package %s may not know", path, name, pkg)
			}
			return nil
		})
		if err != nil {
			t.Errorf("read package %s: %v", pkg, err)
		}
	}
	if seen == 0 {
		t.Fatal("no source files found: the test looks in the wrong place")
	}
}

// under reports whether name is one of roots or below one of them.
func under(name string, roots ...string) bool {
	for _, root := range roots {
		if name == root || strings.HasPrefix(name, root+"/") {
			return true
		}
	}
	return false
}

// standard reports whether name is a package of the standard library: its first element has no dot.
func standard(name string) bool {
	first, _, _ := strings.Cut(name, "/")
	return !strings.Contains(first, ".")
}
