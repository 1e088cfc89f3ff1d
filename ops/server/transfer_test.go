package server

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// A slowText comes line by line, with a pause before each line.
type slowText struct {
	lines []string
	pause time.Duration
}

func (s *slowText) Read(b []byte) (int, error) {
	if len(s.lines) == 0 {
		return 0, io.EOF
	}
	time.Sleep(s.pause)
	n := copy(b, s.lines[0])
	s.lines = s.lines[1:]
	return n, nil
}

// upload imports a text into the table t. The status is 0 if the connection broke.
func (r *remote) upload(body io.Reader) (status int, reply string) {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), "PUT", r.url+"/v1/tables/t", body)
	if err != nil {
		r.t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+r.token)
	req.Header.Set(api.TimeoutHeader, "2s")
	resp, err := r.http.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// TestAPI_SlowUpload ensures that an upload may take longer than any time limit as long as something comes.
func TestAPI_SlowUpload(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := serveSimulatedWith(t, opstest.NewNode(t, nil), api.Token{Name: "script", Write: true}, func(cfg *serverOptions) {
			cfg.Silence = 2 * time.Second
		})
		lines := strings.SplitAfter(strings.Repeat("a 1\nb 2\nba 4\n", 10), "\n")
		status, reply := r.upload(&slowText{lines, 100 * time.Millisecond})
		if status != 200 || !strings.Contains(reply, `"changed":1`) {
			t.Errorf("%d %s", status, reply)
		}
	})
}

// TestAPI_SilentUpload ensures that an upload ends when nothing more comes, and when a byte comes now and then.
func TestAPI_SilentUpload(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		log := &opstest.Log{}
		r := serveSimulatedWith(t, opstest.NewNode(t, nil), api.Token{Name: "script", Write: true}, func(cfg *serverOptions) {
			cfg.Silence = 50 * time.Millisecond
			cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
		})
		silent, end := io.Pipe()
		defer end.Close()
		if status, reply := r.upload(io.MultiReader(strings.NewReader("a 1\n"), silent)); status != 503 ||
			!strings.Contains(reply, "did not arrive in time") {
			t.Errorf("silent: %d %s", status, reply)
		}
		status, reply := r.upload(&slowText{strings.Split(strings.Repeat("#", 100_000), ""), 10 * time.Millisecond})
		if strings.Count(log.String(), "did not arrive in time") != 2 {
			t.Errorf("trickle: %d %s", status, reply)
		}
		r.wants(200, "a\t1\nb\t2\nba\t3\n", "GET", "/v1/tables/t", "", "Accept", "text/plain")
	})
}

// TestAPI_SlowDownload ensures that a client may take its time for a reply, and that one that takes nothing is cut off.
func TestAPI_SlowDownload(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const silence = 2 * time.Second
		n := opstest.NewNode(t, nil)
		log := &opstest.Log{}
		r := serveSimulatedWith(t, n, api.Token{Name: "script"}, func(cfg *serverOptions) {
			cfg.Silence = silence
			cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		})
		const count, size = 24, 250_000
		opstest.Fill(t, n, func(yield func(key, value []byte) bool) {
			for i := range byte(count) {
				if !yield([]byte{'A' + i}, bytes.Repeat([]byte("x"), size)) {
					return
				}
			}
		})
		export := func() net.Conn {
			conn, err := r.http.Transport.(*http.Transport).DialContext(t.Context(), "tcp", "relay.test")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			io.WriteString(conn, "GET /v1/tables/t HTTP/1.0\r\nAccept: text/plain\r\nAuthorization: Bearer "+r.token+"\r\n\r\n")
			return conn
		}

		slow, began, got := export(), time.Now(), int64(0)
		for err := error(nil); err == nil; {
			var n int64
			n, err = io.CopyN(io.Discard, slow, 200_000)
			if got += n; err != nil && err != io.EOF {
				t.Fatalf("after %d bytes in %v: %v", got, time.Since(began), err)
			}
			time.Sleep(silence / 14)
		}
		if took := time.Since(began); got < count*size || took < 2*silence {
			t.Errorf("%d bytes in %v", got, took)
		}

		served := strings.Count(log.String(), "request served")
		export()
		testkit.Eventually(t, "the server gives up a client that reads nothing", func() error {
			if strings.Count(log.String(), "request served") == served {
				return errors.New("it still waits")
			}
			return nil
		})
	})
}

// TestClient_SlowUpload ensures that the time limit of a client is not for the time in which it sends entries.
func TestClient_SlowUpload(t *testing.T) {
	t.Parallel()
	withEnoughTime(t, func(timeout time.Duration) error {
		c := serveLocal(t, opstest.NewNode(t, nil), nil).WithTimeout(timeout)
		result, err := c.Import(t.Context(), "t", tables.ImportOptions{}, func(yield func(key, value []byte) bool) {
			large := bytes.Repeat([]byte("x"), 100_000) // so that each entry is sent at once
			for i := range byte(30) {
				time.Sleep(timeout / 15)
				if !yield([]byte{'A' + i}, large) {
					return
				}
			}
			for key, value := range opstest.Pairs("a", "1", "b", "2", "ba", "3") {
				yield(key, value)
			}
		})
		if err != nil || result.Added != 30 {
			return fmt.Errorf("%+v, %v", result, err)
		}
		return nil
	})
}
