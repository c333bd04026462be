package setup

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// The files in a node's folder.
const (
	mainFile     = "Caddyfile"
	settingsFile = "cluster.caddyfile"
	identityFile = "node.caddyfile"
	certFile     = "node.pem"
	keyFile      = "node-key.pem"
	trustFile    = "ca.pem"
	secretFile   = "secret"
	installFile  = "install.sh"
)

// maxSocketPath is the longest path of a Unix socket that all systems accept, in bytes.
const maxSocketPath = 103

// cluster is a folder with the nodes that it describes.
type cluster struct {
	*folder
	nodes []node
	// settings is the text of cluster.caddyfile.
	settings string
	// sharesSettings reports whether the nodes' folders link to one such file. Release 0.4 gave each a
	// copy. Its folders stay so until upgrade-folder, because their owners' scripts edit every copy.
	sharesSettings bool
	// inPlace reports whether the nodes run from their folders, and not as the packaged service.
	inPlace bool
}

var (
	// peersLine matches the list of nodes.
	peersLine = regexp.MustCompile(`(?m)^[ \t]*peers[ \t]+([^#\r\n]*[^#\s])`)
	// singleLine takes its place for a single node, which must have no cluster options.
	singleLine = regexp.MustCompile(`(?m)^# The only node is (\S+)`)
)

// membership returns the lines of cluster.caddyfile that name the nodes and their mode.
func membership(nodes []node, mode string) string {
	if len(nodes) == 1 {
		return "# The only node is " + nodes[0].address()
	}
	return "peers " + join(nodes, node.address, " ") + "\nreplication " + mode
}

// readCluster reads a folder that init has written.
func readCluster(f *folder) (*cluster, error) {
	if _, err := fs.ReadDir(os.DirFS(f.dir), "nodes"); os.IsPermission(err) {
		return nil, fmt.Errorf("reading the folder %s: %w", f.dir, err)
	}
	copies := f.glob("nodes/*/" + settingsFile)
	if len(copies) == 0 {
		return nil, cli.UsageErrorf("%s has no cluster; set --dir to the folder that 'caddylock init' wrote", f.dir)
	}

	c := &cluster{folder: f, sharesSettings: f.has(settingsFile)}
	if c.sharesSettings {
		copies = append([]string{settingsFile}, copies...)
	}
	for i, name := range copies {
		text, err := f.read(name)
		if err != nil {
			return nil, err
		}
		if i > 0 && text != c.settings {
			return nil, fmt.Errorf("%s and %s differ; give both the right text, and delete the folders of removed nodes", f.path(copies[0]), f.path(name))
		}
		c.settings = text
	}

	if err := c.findNodes(); err != nil {
		return nil, fmt.Errorf("%s: %w", f.path(copies[0]), err)
	}
	c.inPlace = !f.has(c.nodes[0].file(installFile))
	return c, nil
}

// findNodes takes the nodes from the settings.
func (c *cluster) findNodes() (err error) {
	lines := append(peersLine.FindAllStringSubmatch(c.settings, -1), singleLine.FindAllStringSubmatch(c.settings, -1)...)
	if len(lines) != 1 {
		return fmt.Errorf("%d lines list the nodes; write one line 'peers' with all their addresses", len(lines))
	}
	c.nodes, err = parseNodes(strings.Fields(lines[0][1]))
	if err != nil {
		return err
	}

	for _, n := range c.nodes {
		if !c.has(n.file(settingsFile)) {
			return fmt.Errorf("the node %s has no folder %s; restore it, or take the node off the list and run 'caddylock add-node'", n.address(), c.path(n.dir()))
		}
	}
	return nil
}

// writeSettings gives every node the current settings.
func (c *cluster) writeSettings() {
	if c.sharesSettings {
		c.write(settingsFile, c.settings)
	}
	for _, n := range c.nodes {
		c.giveSettings(n)
	}
}

// giveSettings puts the current settings into a node's folder.
func (c *cluster) giveSettings(n node) {
	if c.sharesSettings {
		c.link(n.file(settingsFile), "../../"+settingsFile, c.settings)
	} else {
		c.write(n.file(settingsFile), c.settings)
	}
}

// installed returns the path of a node's file while the node runs.
func (c *cluster) installed(n node, name string) string {
	if c.inPlace {
		return c.absolute(n.file(name))
	}
	return path.Join("/etc/caddylock", name)
}

// listeners are the parts of a Caddyfile that depend on the node. They are the same on packaged nodes
// that have the same port.
type listeners struct{ admin, lock, site string }

func (c *cluster) listenersOf(n node) listeners {
	l := listeners{
		admin: "unix//run/caddylock/admin.sock",
		lock:  fmt.Sprintf(":%d", n.port),
		site:  fmt.Sprintf("https://:%d {", n.port+pageOffset),
	}
	if c.inPlace {
		l.admin = quote("unix/" + c.installed(n, "admin"))
	}
	if n.isLoopback() {
		l.lock = n.address()
		l.site += "\n\tbind " + n.host
	}
	return l
}

// writeIdentity writes the files that belong to a new node alone.
func (c *cluster) writeIdentity(n node, ca *authority, validity time.Duration) error {
	if err := n.checkServerName(); err != nil {
		return err
	}
	if socket := c.installed(n, "admin"); len(socket) > maxSocketPath {
		return cli.UsageErrorf("the path %s is too long for the node's socket; choose a --dir that is %d bytes shorter", socket, len(socket)-maxSocketPath)
	}

	text := fmt.Sprintf("# The options of the lock block that belong to this node alone.\ncertificate %s %s\n",
		quote(c.installed(n, certFile)), quote(c.installed(n, keyFile)))
	if len(c.nodes) > 1 {
		text += c.peerOptions(n)
	}
	c.write(n.file(identityFile), text)

	key, err := createKey(c.folder, n.file(keyFile))
	if err != nil {
		return err
	}
	return ca.issue(c.folder, n, key.Public(), validity)
}

// peerOptions returns the lines of node.caddyfile that only a node with peers has.
func (c *cluster) peerOptions(n node) string {
	return fmt.Sprintf("advertise %s\nsecret %s\npeer_tls {\n\ttrust_pool file %s\n}\n",
		n.address(), quote("{file."+c.installed(n, secretFile)+"}"), quote(c.installed(n, trustFile)))
}

// applyCommands returns the commands that make nodes use their folders. verb is Caddy's command for a
// node that runs in place: start or reload.
func (c *cluster) applyCommands(verb string, nodes []node) string {
	if c.inPlace {
		return join(nodes, func(n node) string { return "     " + c.serverCommand(verb, n) + "\n" }, "")
	}
	command := "     caddylock deploy --dir " + quote(c.dir)
	if len(nodes) < len(c.nodes) {
		command += " " + join(nodes, func(n node) string { return n.host }, " ")
	}
	return command + "\n"
}

// serverCommand returns Caddy's command for a node that runs in place.
func (c *cluster) serverCommand(verb string, n node) string {
	command := fmt.Sprintf("XDG_DATA_HOME=%s caddy %s --config %s", quote(c.absolute(n.dir())), verb, c.word(n.file(mainFile)))
	if verb == "reload" {
		command += " --force" // Otherwise Caddy skips the reload if only a CA has changed.
	}
	return command
}
