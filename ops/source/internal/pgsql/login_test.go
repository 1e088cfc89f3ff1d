package pgsql_test

import (
	"errors"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/pgsql"
	"postraft/ops/source/internal/tablecf"
)

// A failingLogin says how a server ends a login.
type failingLogin struct {
	code         string
	file         string // the source file of the server that raises the error
	routine      string // the function in that file
	message      string
	asksPassword bool
	asksProof    bool
	confirmsIt   bool
}

// serve answers one connection.
func (l failingLogin) serve(client net.Conn) {
	defer client.Close()
	backend := pgproto3.NewBackend(client, client)
	if _, err := backend.ReceiveStartupMessage(); err != nil {
		return
	}
	if l.asksPassword {
		backend.Send(&pgproto3.AuthenticationMD5Password{})
		backend.Flush()
		backend.Receive()
	}
	if l.asksProof {
		askProof(backend)
	}
	if l.confirmsIt {
		backend.Send(&pgproto3.AuthenticationOk{})
	}
	backend.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: l.code, File: l.file, Routine: l.routine, Message: l.message})
	backend.Flush()
}

// askProof leads a SCRAM login up to the client's proof of the password.
func askProof(backend *pgproto3.Backend) {
	backend.Send(&pgproto3.AuthenticationSASL{AuthMechanisms: []string{"SCRAM-SHA-256"}})
	backend.Flush()
	backend.SetAuthType(pgproto3.AuthTypeSASL)
	received, _ := backend.Receive()
	first, ok := received.(*pgproto3.SASLInitialResponse)
	if !ok {
		return
	}
	_, nonce, _ := strings.Cut(string(first.Data), ",r=")
	backend.Send(&pgproto3.AuthenticationSASLContinue{Data: []byte("r=" + nonce + "server,s=c2FsdA==,i=4096")})
	backend.Flush()
	backend.SetAuthType(pgproto3.AuthTypeSASLContinue)
	backend.Receive()
}

// failingStart returns a login that fails in the function InitPostgres, which uses one code for files and for privileges.
func failingStart(message string) failingLogin {
	return failingLogin{code: "42501", file: "postinit.c", routine: "InitPostgres", message: message}
}

// TestOpen_Refusals ensures that only a failure which needs a correction is a refusal, although PgBouncer uses one code for all, and
// PostgreSQL uses one for missing privileges and for files that it cannot open.
func TestOpen_Refusals(t *testing.T) {
	tests := map[string]struct {
		login failingLogin
		want  bool
	}{
		"wrong password":                {login: failingLogin{code: "28P01", asksPassword: true}, want: true},
		"no entry in pg_hba.conf":       {login: failingLogin{code: "28000"}, want: true},
		"no privilege to connect":       {login: failingLogin{code: "42501", asksPassword: true, confirmsIt: true}, want: true},
		"wrong password at a pooler":    {login: failingLogin{code: "08P01", asksProof: true}, want: true},
		"a pooler's server is starting": {login: failingLogin{code: "08P01", asksPassword: true}},
		"a pooler has too many clients": {login: failingLogin{code: "08P01"}},
		"a pooler has no server":        {login: failingLogin{code: "08P01", asksPassword: true, confirmsIt: true}},
		"the server is starting":        {login: failingLogin{code: "57P03"}},

		"CONNECT is revoked":         {login: failingLogin{code: "42501", file: "postinit.c", routine: "CheckMyDatabase"}, want: true},
		"a parameter may not be set": {login: failingLogin{code: "42501", file: "guc.c", routine: "set_config_option_ext"}, want: true},
		"a role may not be assumed":  {login: failingLogin{code: "42501", file: "miscinit.c", routine: "SetSessionAuthorization"}, want: true},
		"the disk is read-only":      {login: failingLogin{code: "42501", file: "md.c", routine: "mdopenfork"}},
		"a file map is unreadable":   {login: failingLogin{code: "42501", file: "relmapper.c", routine: "load_relmap_file"}},
		"PG_VERSION is unreadable":   {login: failingLogin{code: "42501", file: "miscinit.c", routine: "ValidatePgVersion"}},

		"a directory is inaccessible":  {login: failingStart(`konnte nicht auf Verzeichnis »base/16384« zugreifen: Keine Berechtigung`)},
		"a tablespace is inaccessible": {login: failingStart(`could not access directory "pg_tblspc/16390/PG_15_202209061/16384"`)},
		"only a superuser may connect": {login: failingStart("must be superuser to connect in binary upgrade mode"), want: true},
	}
	for name, test := range tests {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		var serving sync.WaitGroup
		serving.Go(func() {
			if client, err := listener.Accept(); err == nil {
				test.login.serve(client)
			}
		})

		file, err := tablecf.Parse("table.cf", nil)
		if err != nil {
			t.Fatal(err)
		}
		host := "postgresql://postfix:invented@" + listener.Addr().String() + "/mail?sslmode=disable"
		_, err = pgsql.Driver{}.Open(t.Context(), file, host, tablecf.NewNotes(file))
		if err == nil || errors.Is(err, dberr.ErrLoginRefused) != test.want {
			t.Errorf("%s: the error is %v", name, err)
		}
		listener.Close()
		serving.Wait()
	}
}
