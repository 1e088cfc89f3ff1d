package conf

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/ops/postfix/parameter"
	"postraft/proxy/postcmd"
)

const addToList = "add it to ops/postfix/parameter/modelled.txt"

// modelDirs are the directories, with all below them, whose code may read only modelled parameters.
var modelDirs = []string{"..", "../../check", "../../relays/mta"}

// readers are the methods whose first argument is the name of a parameter.
var readers = strings.Fields("Value value peek isSet enabled disabled number words hasWord HasWord Parameter")

// sniParameter names tables of private keys. It must not be modelled, or other nodes could query them, so check reads it only on its own
// host.
const sniParameter = "tls_server_sni_maps"

// notRead lists the parameters that the code names without reading them from the Config of another host.
var notRead = strings.Fields(`config_directory syslog_name mynetworks_style command_execution_directory default_rbl_reply
	local_login_sender_maps mailbox_command postscreen_expansion_filter smtpd_expansion_filter alias_database
	alternate_config_directories ` + sniParameter)

// composedNames gives the values of "*" for each way in which the code puts a name together.
var composedNames = map[string]string{
	"*_destination_recipient_limit":   "local smtp any-transport",
	"*_generic_maps":                  "smtp lmtp",
	"*_maps":                          "mailbox_transport fallback_transport",
	"*_reject_footer":                 "smtpd postscreen",
	"*_reject_footer_maps":            "smtpd postscreen",
	"*_sasl_auth_enable":              "smtp lmtp",
	"*_sasl_password_maps":            "smtp lmtp",
	"*_upstream_proxy_protocol":       "smtpd postscreen",
	"allow_mail_to_*s":                "command file",
	"empty_address_*_maps_lookup_key": "default_transport relayhost",
	"postscreen_*_enable":             "pipelining non_smtp_command bare_newline",
	"sender_dependent_*_maps":         "default_transport relayhost",
}

var (
	onlyNames    = regexp.MustCompile(`^[a-z0-9_\s]+$`)
	composedName = regexp.MustCompile(`^[a-z0-9_*]*_[a-z0-9_*]*$`)
)

func TestIsModelled(t *testing.T) {
	for name, want := range map[string]bool{
		"virtual_alias_maps":                  true,
		"myhostname":                          true,
		"lmtp_tls_policy_maps":                true,
		"address_verify_transport_maps":       true,
		"dovecot_destination_recipient_limit": true,
		"smtpd_tls_key_file":                  false,
		sniParameter:                          false,
		"data_directory":                      true,
		"command_directory":                   false,
		"insiders_only":                       false,
		"":                                    false,
	} {
		if parameter.IsModelled(name) != want {
			t.Errorf("IsModelled(%q) = %v, want %v", name, !want, want)
		}
	}
}

// TestIsModelled_Daemons ensures that the list has the parameters that this package reads for each daemon.
func TestIsModelled_Daemons(t *testing.T) {
	var lists []map[string]string
	for _, byDaemon := range namesByType {
		lists = append(lists, byDaemon)
	}
	for _, byDaemon := range lists {
		names := forDaemon(byDaemon, "lmtp")
		for _, more := range byDaemon {
			names += " " + more
		}
		for _, name := range strings.Fields(names) {
			if !parameter.IsModelled(name) {
				t.Errorf("a daemon reads %s: %s", name, addToList)
			}
		}
	}
}

// TestIsModelled_Source ensures that the list has each parameter that the source code of traces and checks names. Without
// Postfix, it recognizes a whole name only as the argument of one of the readers.
func TestIsModelled_Source(t *testing.T) {
	scan := sourceScan{
		t:     t,
		files: token.NewFileSet(),
	}
	_, err := os.Stat(postcmd.PostfixCommand("postconf"))
	if err == nil {
		scan.known, err = postcmd.Postconf(t.Context(), "", "-d")
		if err != nil {
			t.Fatal(err)
		}
	}

	for _, dir := range modelDirs {
		if err := filepath.WalkDir(dir, scan.visitFile); err != nil {
			t.Fatal(err)
		}
	}
	if scan.checked < 100 {
		t.Fatalf("found only %d uses of parameters: the test looks in the wrong place", scan.checked)
	}
}

// A sourceScan looks for the names of parameters in source files.
type sourceScan struct {
	t       *testing.T
	files   *token.FileSet
	known   map[string]string // the parameters of the installed Postfix
	checked int
}

func (s *sourceScan) visitFile(path string, _ fs.DirEntry, err error) error {
	if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
		return err
	}
	file, err := parser.ParseFile(s.files, path, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	ast.Inspect(file, s.visitNode)
	return nil
}

func (s *sourceScan) visitNode(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.CallExpr:
		method, ok := node.Fun.(*ast.SelectorExpr)
		if ok && slices.Contains(readers, method.Sel.Name) && len(node.Args) > 0 {
			name := textOf(node.Args[0])
			if onlyNames.MatchString(name) && name != sniParameter {
				s.require(node, name)
			}
		}
	case *ast.BinaryExpr:
		pattern := textOf(node)
		if composedName.MatchString(pattern) {
			s.requireComposed(node, pattern)
			return false
		}
	case *ast.BasicLit:
		text := textOf(node)
		if onlyNames.MatchString(text) {
			s.requireKnown(node, strings.Fields(text))
		}
	}
	return true
}

// requireKnown checks those words that are parameters, or that become one after "smtp" or "lmtp".
func (s *sourceScan) requireKnown(node ast.Node, words []string) {
	for _, word := range words {
		for _, name := range []string{word, "smtp" + word, "lmtp" + word} {
			_, isParameter := s.known[name]
			if isParameter && !slices.Contains(notRead, name) {
				s.require(node, name)
			}
		}
	}
}

func (s *sourceScan) requireComposed(node ast.Node, pattern string) {
	parts, ok := composedNames[pattern]
	if !ok {
		s.t.Errorf("%s puts the name %s together: add it to composedNames", s.files.Position(node.Pos()), pattern)
	}
	for _, part := range strings.Fields(parts) {
		s.require(node, strings.Replace(pattern, "*", part, 1))
	}
}

func (s *sourceScan) require(node ast.Node, name string) {
	s.checked++
	if !parameter.IsModelled(name) {
		s.t.Errorf("%s reads %s: %s", s.files.Position(node.Pos()), name, addToList)
	}
}

// textOf returns the value of a string expression, with "*" for each part that is not a literal.
func textOf(expr ast.Expr) string {
	switch expr := expr.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(expr.Value)
		if err == nil && expr.Kind == token.STRING {
			return text
		}
	case *ast.BinaryExpr:
		if expr.Op == token.ADD {
			return textOf(expr.X) + textOf(expr.Y)
		}
	}
	return "*"
}
