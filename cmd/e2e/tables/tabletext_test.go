package tables

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/keyring"
)

// saveText writes a file and dates it back, because Postfix waits while main.cf is new.
func saveText(t *testing.T, dir, name, text string) string {
	t.Helper()
	path, old := filepath.Join(dir, name), time.Now().Add(-time.Hour)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil || os.Chtimes(path, old, old) != nil {
		t.Fatalf("write %s: %v", path, err)
	}
	return path
}

func inUTF16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

// TestTable_AsSaved ensures that a text gives the clean table or the name of the cause, however it was saved.
func TestTable_AsSaved(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	n := clitest.StartAgent(t)
	for typ, clean := range map[string]string{"hash": "a OK\n# c\nb x,\n y\n", "cidr": "192.0.2.0/24 OK\n# c\n::/0 REJECT\n",
		"pcre": "/^a/ OK\n# c\n/^b/ REJECT\n"} {
		load := func(text string) clitest.Result { return n.RunIn(text, "table", "import", typ, "-", "--type", typ) }
		load(clean)
		want := n.OK("table", "export", typ)
		for _, text := range []string{"\ufeff" + clean, strings.ReplaceAll(clean, "\n", "\r"),
			strings.ReplaceAll(clean, "\n", "\r\n"), inUTF16(clean)} {
			if r, got := load(text), n.OK("table", "export", typ); r.Code != 0 || got != want {
				t.Errorf("%q gives %q: %+v", text, got, r)
			}
		}
		if r := load(inUTF16(clean)[2:]); r.Code != cli.ExitData {
			t.Errorf("%s in UTF-16 without a byte order mark is not refused: %+v", typ, r)
		}
		for _, c := range []struct {
			text, cause string
			lenient     bool
		}{
			{"\xff\xfe\x00\x00a\x00\x00\x00", "iconv -f UTF-32 ", false},
			{"\x1b[32m" + clean, "terminal escape sequence", true},
			{strings.Replace(clean, " ", "\u00a0", 1), "line 1: no-break space", true},
			{strings.Replace(clean, "c\n", "c\r", 1), "line 2: carriage return", true},
			{"bad\nlong " + strings.Repeat("x", dict.MaxValueLen+1),
				map[bool]string{true: `"long"`, false: "line 2"}[typ == "hash"], false},
			{"long " + strings.Repeat("x", dict.MaxLineLen), `"long"`, false},
		} {
			r := load(c.text)
			said := fmt.Sprint(r)
			if r.Code != cli.ExitData || !strings.Contains(said, c.cause) || strings.Contains(said, "--lenient") != c.lenient {
				t.Errorf("%s %.30q: want %s, got %.300s", typ, c.text, c.cause, said)
			}
		}
	}
}

// TestAgent_FilesAsSaved does the same for postraft.cf, a secret and an SQL file.
func TestAgent_FilesAsSaved(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c, dir, secret := clitest.NewCLI(t, kit.ShortDir(t)), kit.ShortDir(t), trust.NewSecret()
	clean := map[string]string{"cf": "name = saved\nbootstrap_expect = 1\n", "secret": "# ours\n" + secret + "\n",
		"sql": "dump_query = SELECT a, b\n FROM c\nhosts = 127.0.0.1:1\n"}
	args := []string{"agent", "--check-config", "--config", dir + "/cf", "--secret-file", dir + "/secret",
		"--data-dir", dir + "/data",
		"--source", "t=mysql:" + dir + "/sql", "--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--http", ""}
	check := func(name, text string) clitest.Result {
		for name, text := range clean {
			saveText(t, dir, name, text)
		}
		saveText(t, dir, name, text)
		return c.Run(args...)
	}
	want := check("cf", clean["cf"])
	if want.Code != 0 {
		t.Fatalf("%+v", want)
	}
	for name, text := range clean {
		if got := check(name, strings.ReplaceAll(text, "\n", "\r")); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
		if got := check(name, "\ufeff"+text); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
		clitest.Has(t, fmt.Sprint(check(name, inUTF16(text))), "UTF-16")
	}
	clitest.Has(t, fmt.Sprint(check("sql", clean["sql"]+"\u00a0WHERE active = 1\n")), "no-break space")
	clitest.Has(t, fmt.Sprint(check("secret", "\ufeff"+secret)), "byte order mark")
	if got, err := keyring.ReadFile(dir + "/secret"); err != nil || got[0] != "\ufeff"+secret {
		t.Errorf("the secret is not that of version 1.0: %v", err)
	}
}

// TestTable_BytesAndAliases asks a Postfix without SMTPUTF8 for entries in Latin-1, and for aliases.
func TestTable_BytesAndAliases(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("postalias"); err != nil {
		t.Skipf("needs Postfix: %v", err)
	}
	dir := kit.ShortDir(t)
	os.Mkdir(dir+"/private", 0o755)
	saveText(t, dir, "main.cf", "compatibility_level = 3.6\nsmtputf8_enable = no\nqueue_directory = "+dir+"\n")
	saveText(t, dir, "master.cf", "")
	const text = "sp\xe4m\tREJECT geh\xf6rt\nÄb\tbig\näb\tsmall\n"
	aliases := saveText(t, dir, "aliases", "Root: a@example.com,b\n\"john doe\" :root\n")
	n := clitest.StartAgent(t, "--postfix-config", dir, "--proxymap-socket", dir+"/private/proxymap", "--proxy-read-maps", "proxy:raft:t",
		"--mirror", "t=hash:"+dir+"/t", "--mirror", "a=hash:"+saveText(t, dir, "a", "old: x\n"),
		"--mirror", "aliases:a=hash:"+dir+"/new", "--watch-file", "aliases:w="+aliases)
	finds := func(table, key, want string) {
		t.Helper()
		testkit.Eventually(t, key+" in "+table, func() error {
			if out, _ := exec.Command("postmap", "-c", dir, "-q", key, table).CombinedOutput(); strings.TrimSpace(string(out)) != want {
				return fmt.Errorf("got %q, want %q", out, want)
			}
			return nil
		})
	}
	access := saveText(t, dir, "access", text)
	n.OK("table", "create", "t", "--max-removal", "70%")
	n.Fails(cli.ExitData, []string{"not UTF-8", "--no-utf8"}, "table", "import", "t", access)
	n.Fails(cli.ExitData, []string{"merge"}, "table", "import", "t", access, "--no-utf8", "--merge")
	n.OK("table", "import", "t", access, "--no-utf8")
	clitest.Has(t, n.OK("table", "import", "t", access), "3 unchanged")
	clitest.Has(t, n.OK("table", "info", "t"), "70%", "utf8")
	clitest.Has(t, n.OK("table", "export", "t"), text)
	n.OK("table", "diff", "t", access)
	n.OK("put", "t", "ÖL", "put")
	n.Finds("t", "ÄB", "big")
	for _, table := range []string{"proxy:raft:t", "hash:" + dir + "/t"} {
		for key, want := range map[string]string{"SP\xe4M": "REJECT geh\xf6rt", "ÄB": "big", "äB": "small", "Öl": "put", "öl": ""} {
			finds(table, key, want)
		}
	}
	converted := n.Run("table", "import", "t", saveText(t, dir, "access", "äb small\n"), "--utf8", "--force")
	if converted.Code != cli.ExitOK || !strings.Contains(converted.Err, "the import deletes Öl") {
		t.Fatalf("import with --utf8: %+v", converted)
	}
	finds("proxy:raft:t", "ÄB", "small")

	n.Fails(cli.ExitData, []string{"--type aliases"}, "table", "import", "a", aliases)
	n.OK("table", "import", "a", aliases, "--type", "aliases")
	n.OK("table", "diff", "a", aliases, "--type", "aliases")
	finds("hash:"+dir+"/a", "john doe", "root")
	finds("hash:"+dir+"/new", "john doe", "root")
	n.Finds("w", "root", "a@example.com, b")
	mirrored, _ := os.ReadFile(dir + "/a")
	clitest.Has(t, string(mirrored), "root:\ta@example.com, b\n")
}
