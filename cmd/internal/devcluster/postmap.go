package devcluster

// postmap(1) sends the lookups for a "proxy:" table to the socket private/proxymap in Postfix's queue directory. This file makes
// the directory of a node pass for both the configuration directory and the queue directory, with a link to the node's own socket.
// "postmap -c DIR/n2" then queries n2, without root and without a running Postfix.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"postraft/dict/tablefile"
	"postraft/proxy/postcmd"
)

const postmapMainCF = `# With this directory as its option -c, postmap(1) queries this node. It finds the socket in private/proxymap.
compatibility_level = 2
myhostname = mx.example.com
inet_protocols = ipv4
queue_directory = %s
`

// preparePostmap writes the main.cf and the link that lead postmap(1) to the node.
func (n *Node) preparePostmap() error {
	privateDir := filepath.Join(n.dir, "private")
	if err := os.MkdirAll(privateDir, 0o755); err != nil {
		return err
	}
	err := os.Symlink("../run/proxymap", filepath.Join(privateDir, "proxymap"))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	queueDir := strings.ReplaceAll(n.dir, "$", "$$") // A single $ would start the name of a parameter.
	return writePostfixFile(filepath.Join(n.dir, "main.cf"), fmt.Appendf(nil, postmapMainCF, queueDir))
}

// PostmapCommand returns the start of a shell command that queries a node of the demo with postmap(1), if that is installed.
func (n *Node) PostmapCommand() (command string, isInstalled bool) {
	// An ordinary user's PATH often lacks /usr/sbin. The command then needs the full path.
	for _, program := range []string{"postmap", postcmd.PostfixCommand("postmap")} {
		if _, err := exec.LookPath(program); err == nil {
			return tablefile.ShellQuote(program) + " -c " + tablefile.ShellQuote(n.dir), true
		}
	}
	return "", false
}
