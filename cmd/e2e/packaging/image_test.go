package packaging

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	agentconfig "postraft/ops/agent/config"
)

// untar returns the content of each file of an archive, and its "OWNER MODE".
func untar(t *testing.T, archive []byte) (files map[string][]byte, modes map[string]string) {
	t.Helper()
	files, modes = map[string][]byte{}, map[string]string{}
	for in := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := in.Next()
		if err == io.EOF {
			return files, modes
		}
		if err == nil {
			files[h.Name], err = io.ReadAll(in)
		}
		if err != nil {
			t.Fatal(err)
		}
		modes[h.Name] = fmt.Sprintf("%d %o", h.Uid, h.Mode)
	}
}

// makeImage returns an archive in which each program is the name of its architecture.
func makeImage(t *testing.T, umask string) []byte {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.Command("sh", "-ec", `umask $2; echo licences >"$1/NOTICES"
		for arch in amd64 arm64; do mkdir "$1/$arch"; printf $arch >"$1/$arch/postraft"; done
		SOURCE_DATE_EPOCH=1700000000 sh .ci/image "$1/image" 9.9 abc "$1"`, "sh", dir, umask)
	cmd.Dir = "../../.."
	out, failed := cmd.CombinedOutput()
	archive, err := os.ReadFile(filepath.Join(dir, "image"))
	if err = errors.Join(failed, err); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return archive
}

// checkVariable fails unless the agent takes this variable of the environment.
func checkVariable(t *testing.T, name, value string) {
	t.Helper()
	flag := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, agentconfig.EnvPrefix)), "_", "-")
	if err := agentconfig.New().Flags.Set(flag, value); err != nil {
		t.Errorf("%s=%s: %v", name, value, err)
	}
}

// TestImage_Archive ensures that the archive is the same each time, and leads both kinds of engines to each program.
func TestImage_Archive(t *testing.T) {
	t.Parallel()
	archive := makeImage(t, "022")
	if !bytes.Equal(archive, makeImage(t, "077")) {
		t.Error("a second archive differs")
	}
	files, _ := untar(t, archive)
	type descriptor struct {
		Digest   string
		Size     int
		Platform struct{ Architecture string }
	}
	digest := func(b []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(b)) }
	blob := func(d descriptor) []byte {
		b := files["blobs/"+strings.Replace(d.Digest, ":", "/", 1)]
		if digest(b) != d.Digest || len(b) != d.Size {
			t.Fatalf("no blob fits %+v", d)
		}
		return b
	}
	decode := func(b []byte, into any) {
		if err := json.Unmarshal(b, into); err != nil {
			t.Fatalf("%v: %s", err, b)
		}
	}
	var top, index struct{ Manifests []descriptor }
	var classic []struct {
		Config string
		Layers []string
	}
	decode(files["oci-layout"], new(any))
	decode(files["index.json"], &top)
	decode(blob(top.Manifests[0]), &index)
	decode(files["manifest.json"], &classic)
	for i, arch := range []string{"amd64", "arm64"} {
		var manifest struct {
			Config descriptor
			Layers [1]descriptor
		}
		var image struct {
			Architecture string
			RootFS       struct {
				IDs [1]string `json:"diff_ids"`
			}
			Config struct {
				User        string
				Env         []string
				Healthcheck struct{ Test []string }
			}
		}
		decode(blob(index.Manifests[i]), &manifest)
		decode(blob(manifest.Config), &image)
		in, err := gzip.NewReader(bytes.NewReader(blob(manifest.Layers[0])))
		if err != nil {
			t.Fatal(err)
		}
		layer, _ := io.ReadAll(in) // its digest is checked
		root, modes := untar(t, layer)
		for what, pair := range map[string][2]string{
			"platform":       {index.Manifests[i].Platform.Architecture, arch},
			"architecture":   {image.Architecture, arch},
			"layer":          {image.RootFS.IDs[0], digest(layer)},
			"classic config": {digest(files[classic[i].Config]), manifest.Config.Digest},
			"classic layer":  {digest(files[classic[i].Layers[0]]), manifest.Layers[0].Digest},
			"program":        {string(root["usr/bin/postraft"]) + " " + modes["usr/bin/postraft"], arch + " 0 755"},
			"user":           {image.Config.User, "7950:7950"},
			"volume":         {modes["var/lib/postraft/"], "7950 755"},
			"sockets":        {modes["sockets/"], "7950 755"},
			"licence":        {modes["usr/share/doc/postraft/LICENSE"], "0 644"},
			"notices":        {modes["usr/share/doc/postraft/NOTICES"], "0 644"},
			"health check":   {strings.Join(image.Config.Healthcheck.Test, " "), "CMD postraft status --ready"},
		} {
			if pair[0] != pair[1] {
				t.Errorf("%s: %s is %q, want %q", arch, what, pair[0], pair[1])
			}
		}
		for _, variable := range image.Config.Env {
			if name, value, _ := strings.Cut(variable, "="); name != "PATH" {
				checkVariable(t, name, value)
			}
		}
	}
}

// TestImage_Examples ensures that the examples have settings of the agent and this version's image, and that the manual names them.
func TestImage_Examples(t *testing.T) {
	t.Parallel()
	read := func(path string) string {
		b, err := os.ReadFile("../../../" + path)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	page := read("ops/docs/containers.md")
	version := regexp.MustCompile(`\n## (\d\S*)`).FindStringSubmatch(read("CHANGELOG.md"))[1]
	for _, image := range regexp.MustCompile(`localhost/postraft:\d[\d.]*`).FindAllString(page, -1) {
		if image != "localhost/postraft:"+version {
			t.Errorf("containers.md names the image %s, want version %s", image, version)
		}
	}
	for _, name := range []string{"compose.yaml", "statefulset.yaml"} {
		text := read("ops/dist/containers/" + name)
		if !strings.Contains(page, name) || !strings.Contains(text, "localhost/postraft:"+version) {
			t.Errorf("%s is not named in containers.md, or lacks the image of version %s", name, version)
		}
		settings := regexp.MustCompile(`(POSTRAFT_\w+)(?:, value)?: "(.*)"`).FindAllStringSubmatch(text, -1)
		if len(settings) == 0 || len(settings) != strings.Count(text, agentconfig.EnvPrefix) {
			t.Errorf("%s: only these settings were understood: %q", name, settings)
		}
		for _, s := range settings {
			checkVariable(t, s[1], strings.ReplaceAll(s[2], "${RELAYS:?}", "mx1,mx2"))
		}
	}
}

// TestImage_HealthCheck ensures that status --ready fails until the node has tables, and needs no leader afterwards.
func TestImage_HealthCheck(t *testing.T) {
	t.Parallel()
	dir, gossip := kit.ShortDir(t), testkit.FreePort(t)
	if err := os.WriteFile(dir+"/secret", []byte(trust.NewSecret()), 0o440); err != nil {
		t.Fatal(err)
	}
	clitest.StartChild(t, nil, "agent", "--name", "n2", "--data-dir", dir+"/data", "--run-dir", dir,
		"--secret-file", dir+"/secret", "--bind", testkit.FreePort(t), "--gossip", gossip, "--http", "", "--bootstrap-expect", "2")
	c := clitest.NewCLI(t, dir)
	c.WaitFor("the agent runs", func(map[string]any) bool { return true })
	c.Fails(cli.ExitTempFail, []string{"is not serving lookups"}, "status", "--ready")
	other := clitest.JoinAgent(t, &clitest.Node{Agent: &kit.Agent{Dir: dir, Gossip: gossip}}, "--bootstrap-expect", "2")
	c.OK("table", "list")
	other.Cmd.Process.Kill()
	c.WaitFor("it answers without a leader", func(s map[string]any) bool { return s["leader"] == "" && s["ready"] == true })
	c.OK("status", "--ready")
}
