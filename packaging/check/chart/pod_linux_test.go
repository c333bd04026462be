package chart

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	core "k8s.io/api/core/v1"

	"github.com/caddylock/caddylock/test/caddytest"
)

// pod runs a pod's commands as a kubelet would. They run as the pod's user, in a root directory
// that has only the image's programs and the volumes.
type pod struct {
	*host
	cluster    *cluster
	name, root string
	spec       core.PodSpec
	process    *caddytest.Process
}

func (c *cluster) newPod(h *host, name string, spec core.PodSpec) *pod {
	p := &pod{host: h, cluster: c, name: name, root: c.t.TempDir(), spec: spec}
	must(p.t, os.Chmod(p.root, 0o755))
	p.write("/etc/hosts", c.hostsFile())
	must(p.t, os.MkdirAll(p.root+"/usr/bin", 0o755))
	for _, program := range []string{"/caddy", "/caddylock"} {
		must(p.t, os.Link(c.programs+program, p.root+"/usr/bin"+program))
	}
	for _, m := range p.container().VolumeMounts {
		p.mount(m)
	}
	return p
}

func (p *pod) container() *core.Container { return &p.spec.Containers[0] }

// write replaces a file atomically, because the server may be reading it.
func (p *pod) write(path, text string) {
	path = filepath.Join(p.root, path)
	must(p.t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(p.t, os.WriteFile(path+"~", []byte(text), 0o755))
	must(p.t, os.Rename(path+"~", path))
}

// install copies a program of this machine into the pod, with its libraries.
func (p *pod) install(program string) {
	path, err := exec.LookPath(program)
	must(p.t, err)
	p.write("/usr/bin/"+program, read(p.t, path))
	libraries, _ := exec.Command("ldd", path).Output() // ldd fails for a static program.
	for _, library := range regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1) {
		p.write(library, read(p.t, library))
	}
}

func (p *pod) mount(m core.VolumeMount) {
	var volume core.Volume // A claim has no entry in the pod.
	if i := slices.IndexFunc(p.spec.Volumes, func(v core.Volume) bool { return v.Name == m.Name }); i >= 0 {
		volume = p.spec.Volumes[i]
	}
	switch {
	case volume.ConfigMap != nil && m.SubPath != "":
		p.write(m.MountPath, p.cluster.config.Data[m.SubPath])
	case volume.ConfigMap != nil:
		for key, text := range p.cluster.config.Data {
			p.write(m.MountPath+"/"+key, text)
		}
	case volume.Secret != nil:
		for _, item := range volume.Secret.Items {
			path := m.MountPath + "/" + item.Path
			p.write(path, p.cluster.secrets[volume.Secret.SecretName+"/"+item.Key])
			p.own(path, 0o400)
		}
	default:
		must(p.t, os.MkdirAll(p.root+m.MountPath, 0o755))
		p.own(m.MountPath, 0o700)
	}
}

// own gives a file to the pod's user.
func (p *pod) own(path string, mode os.FileMode) {
	must(p.t, os.Chown(p.root+path, int(*p.spec.SecurityContext.RunAsUser), -1))
	must(p.t, os.Chmod(p.root+path, mode))
}

// environment returns the variables of the image and the container.
func (p *pod) environment() []string {
	env := []string{"PATH=/usr/bin", "XDG_DATA_HOME=/data", "XDG_CONFIG_HOME=/data"}
	var references []string
	for _, v := range p.container().Env {
		value := strings.NewReplacer(references...).Replace(v.Value)
		if from := v.ValueFrom; from != nil && from.FieldRef != nil {
			value = map[string]string{"metadata.name": p.name, "metadata.namespace": namespace}[from.FieldRef.FieldPath]
		} else if from != nil {
			value = p.cluster.secrets[from.SecretKeyRef.Name+"/"+from.SecretKeyRef.Key]
		}
		env, references = append(env, v.Name+"="+value), append(references, "$("+v.Name+")", value)
	}
	return env
}

// command prepares a process that is PID 1 of its own namespace.
func (p *pod) command(args ...string) *exec.Cmd {
	program, user := args[0], p.spec.SecurityContext
	if !filepath.IsAbs(program) {
		program = "/usr/bin/" + program
	}
	cmd := exec.CommandContext(p.cluster.ctx, program, args[1:]...)
	cmd.Dir, cmd.Env = "/", p.environment()
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Chroot:     p.root,
		Cloneflags: syscall.CLONE_NEWPID,
		Credential: &syscall.Credential{Uid: uint32(*user.RunAsUser), Gid: uint32(*user.RunAsGroup)},
		Pdeathsig:  syscall.SIGKILL,
	}
	return cmd
}

// run runs a command that must succeed, and returns its output.
func (p *pod) run(args ...string) string {
	p.t.Helper()
	out, err := p.output(p.command(args...))
	must(p.t, err)
	return out
}

// start starts the container, by default with the entry point and arguments of the server's image.
func (p *pod) start() {
	entry, args := p.container().Command, p.container().Args
	if entry == nil {
		entry = []string{"caddy"}
	}
	if args == nil {
		args = []string{"run", "--config", "/etc/caddy/Caddyfile", "--adapter", "caddyfile"}
	}
	cmd := p.command(slices.Concat(entry, args)...)
	var process *caddytest.Process
	must(p.t, p.do(func() (err error) {
		process, err = caddytest.Start(cmd, p.t.TempDir())
		return err
	}))
	p.process = process
	p.t.Cleanup(func() {
		<-process.Exited() // The end of the test's context kills it.
		log, err := process.ReadLog()
		must(p.t, err)
		p.t.Logf("the log of %s:\n%s", p.name, log)
	})
}

// stop runs the preStop hook, sends SIGTERM, and returns the exit code.
func (p *pod) stop() int {
	if hooks := p.container().Lifecycle; hooks != nil {
		p.run(hooks.PreStop.Exec.Command...)
	}
	must(p.t, p.process.Cmd.Process.Signal(syscall.SIGTERM))
	<-p.process.Exited()
	return p.process.Cmd.ProcessState.ExitCode()
}

// kill ends the container as an exhausted memory limit does.
func (p *pod) kill() {
	must(p.t, p.process.Cmd.Process.Kill())
	<-p.process.Exited()
}

func (p *pod) probes() []*core.Probe {
	c := p.container()
	return slices.DeleteFunc([]*core.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe}, func(p *core.Probe) bool { return p == nil })
}

func (p *pod) probe(probe *core.Probe) error {
	_, err := p.output(p.command(probe.Exec.Command...))
	return err
}
