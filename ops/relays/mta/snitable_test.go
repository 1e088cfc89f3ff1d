package mta_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/proxy/postcmd"
)

// TestSNITables ensures that a table of certificates is listed once, and only if some service offers TLS.
func TestSNITables(t *testing.T) {
	const submissions = "465 inet n - n - - smtpd -o smtpd_tls_wrappermode=yes -o tls_server_sni_maps=hash:/other\n"
	for _, test := range []struct {
		mainCF, addedService, want string
	}{
		{mainCF: "smtpd_tls_security_level = may", want: "postmap -F hash:/sni"},
		{mainCF: "smtpd_use_tls = yes", want: "postmap -F hash:/sni"},
		{mainCF: "smtpd_use_tls = yes\nsmtpd_tls_security_level = none"},
		{addedService: submissions, want: "postmap -F hash:/other"},
	} {
		mainCF := "tls_server_sni_maps = hash:/sni proxy:hash:/sni texthash:/text\n" + test.mainCF
		var commands []string
		for _, table := range mta.SNITables(configOf(t, mainCF, hosttest.SiteMasterCF+test.addedService)) {
			commands = append(commands, table.Command())
		}
		if got := strings.Join(commands, "; "); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

// An sniSite has a table of certificates for one host, whose database is up to date.
type sniSite struct {
	t         *testing.T
	configDir string
	table     mta.SNITable
	text      string // the path of the table's text
	cert      string // the path of the host's certificate
	line      string // the line of the text that names it
}

func newSNISite(t *testing.T) sniSite {
	dir := t.TempDir()
	key := filepath.Join(dir, "key")
	s := sniSite{
		t:    t,
		text: filepath.Join(dir, "sni"),
		cert: filepath.Join(dir, "cert"),
	}
	s.line = "Mail.example.org " + key + ", " + s.cert + "\n"
	config := configOf(t, "smtpd_tls_security_level = may\ntls_server_sni_maps = hash:"+s.text, hosttest.SiteMasterCF)
	s.configDir = config.Dir()
	s.table = mta.SNITables(config)[0]

	s.write(key, "the key")
	s.write(s.cert, "the certificate\n")
	s.write(s.text, s.line)
	s.postmap("", "-F")
	s.backdate(key, s.cert, s.text, s.table.Compiled)
	return s
}

func (s sniSite) write(path, text string) {
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s sniSite) remove(path string) {
	if err := os.Remove(path); err != nil {
		s.t.Fatal(err)
	}
}

// backdate gives files the same time in the past.
func (s sniSite) backdate(paths ...string) {
	past := time.Unix(1_700_000_000, 0)
	for _, path := range paths {
		if err := os.Chtimes(path, past, past); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s sniSite) postmap(input string, options ...string) {
	args := append(options, s.table.Name.String())
	if said, err := postcmd.RunPostfix(s.t.Context(), s.configDir, "postmap", strings.NewReader(input), nil, args...); err != nil {
		s.t.Fatal(err, said)
	}
}

// TestSNITable_State ensures that a database is outdated only if "postmap -F" was forgotten, and would give a host another certificate.
func TestSNITable_State(t *testing.T) {
	if _, err := os.Stat(postcmd.PostfixCommand("postmap")); err != nil {
		t.Skip("needs Postfix")
	}
	for _, test := range []struct {
		name      string
		change    func(s sniSite)
		want      mta.DatabaseState
		wantError error
	}{
		{
			name:   "a comment is added",
			change: func(s sniSite) { s.write(s.text, "# A comment.\n"+s.line) },
			want:   mta.Current,
		},
		{
			name:   "a host is added",
			change: func(s sniSite) { s.write(s.text, s.line+"mx.example.net "+s.cert+"\n") },
			want:   mta.Outdated,
		},
		{
			name:   "the host is removed",
			change: func(s sniSite) { s.write(s.text, "") },
			want:   mta.Outdated,
		},
		{
			name:   "the certificate is renewed",
			change: func(s sniSite) { s.write(s.cert, "another certificate\n") },
			want:   mta.Outdated,
		},
		{
			name:   "postmap runs without -F",
			change: func(s sniSite) { s.postmap("") },
			want:   mta.Outdated,
		},
		{
			name:   "postmap -i adds a host",
			change: func(s sniSite) { s.postmap("mx.example.net "+s.cert+"\n", "-F", "-i") },
			want:   mta.Current,
		},
		{
			name:   "postmap -r -i replaces a certificate",
			change: func(s sniSite) { s.postmap("mail.example.org "+s.cert+"\n", "-F", "-r", "-i") },
			want:   mta.Diverged,
		},
		{
			name: "a host is added after one whose file is missing",
			change: func(s sniSite) {
				s.write(s.text, "gone.example.org "+s.cert+".gone\n"+s.line+"mx.example.net "+s.cert+"\n")
			},
			want: mta.Outdated,
		},
		{
			name:   "the database is deleted",
			change: func(s sniSite) { s.remove(s.table.Compiled) },
			want:   mta.NeverCompiled,
		},
		{
			name: "the text and the database are deleted",
			change: func(s sniSite) {
				s.remove(s.text)
				s.remove(s.table.Compiled)
			},
			want: mta.Current,
		},
		{
			name:      "the certificate cannot be seen",
			change:    func(s sniSite) { s.remove(s.cert) },
			wantError: mta.ErrUnseenFile,
		},
		{
			name: "the certificate is older and cannot be read",
			change: func(s sniSite) {
				s.remove(s.cert)
				if err := os.Mkdir(s.cert, 0o700); err != nil {
					s.t.Fatal(err)
				}
				s.backdate(s.cert)
			},
			want: mta.Current,
		},
		{
			name: "the text is newer and the certificate cannot be read",
			change: func(s sniSite) {
				s.write(s.text, s.line)
				s.remove(s.cert)
			},
			wantError: fs.ErrNotExist,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			site := newSNISite(t)
			test.change(site)
			got, err := site.table.State(t.Context())
			if got != test.want || !errors.Is(err, test.wantError) || errors.Is(err, mta.ErrUnseenFile) != (test.wantError == mta.ErrUnseenFile) {
				t.Errorf("got state %v and error %v, want state %v", got, err, test.want)
			}
		})
	}
}
