package setup

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

const renewCertsHelp = `Issues a new certificate for every node in the folder that "caddylock init" wrote.
The keys and the CA stay, so only node.pem changes, and clients need nothing new.
A node serves the new file as soon as it has it, without a reload.

To replace a node's key too, delete its node-key.pem first.`

const renewCertsExample = `
  caddylock renew-certs --dir cluster
  caddylock renew-certs --valid-for 90d`

func newRenewCerts(sys *cli.System) *cobra.Command {
	var validity time.Duration
	cmd := newCommand(sys, "renew-certs [flags]", "Renews the certificates in a cluster's files", renewCertsHelp, renewCertsExample,
		func(f *folder, args []string) (string, error) {
			if len(args) > 0 {
				return "", cli.UsageErrorf("unexpected argument %q; name the cluster's folder with --dir", args[0])
			}
			return prepareRenewal(f, validity)
		})
	addValidityFlag(cmd, &validity)
	return cmd
}

func prepareRenewal(f *folder, validity time.Duration) (string, error) {
	c, err := readCluster(f)
	if err != nil {
		return "", err
	}
	ca, err := readAuthority(f)
	if err != nil {
		return "", err
	}

	changesIssuer := slices.ContainsFunc(c.nodes, func(n node) bool { return c.hasOtherIssuer(n, ca) })
	for _, n := range c.nodes {
		if err := c.checkTrusts(n, ca); err != nil {
			return "", err
		}
		key, err := c.keyOf(n)
		if err != nil {
			return "", err
		}
		if err := ca.issue(f, n, key, validity); err != nil {
			return "", err
		}
	}

	hasNewCA, err := c.updateCAData(false)
	if err != nil {
		return "", err
	}

	report := "Renewed " + cli.Count(len(c.nodes), "certificate", "certificates") + ".\n" + ca.endText(validity)
	if hasNewCA {
		report += "The teams' CAs have changed. Give them their new client.env now, or their clients may reject these certificates.\n"
	}
	if hasNewCA || changesIssuer {
		report += "A program that started before its client.env had the new CA must restart now, or it loses its locks when it reconnects.\n"
	}
	if c.inPlace {
		return report + "Running nodes serve the new certificates from now on.\n", nil
	}
	return report + "\nNext, give each node its files:\n" + c.applyCommands("reload", c.nodes), nil
}

// hasOtherIssuer reports whether a node has a certificate that the CA has not signed.
func (c *cluster) hasOtherIssuer(n node, ca *authority) bool {
	text, _ := c.read(n.file(certFile)) // keyOf reports the error.
	block, _ := pem.Decode(input.DecodePEM([]byte(text)))
	if block == nil {
		return false
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	return err == nil && cert.CheckSignatureFrom(ca.pair.Leaf) != nil
}

// keyOf returns the key for a node's next certificate. It keeps the key unless the operator has deleted
// it, so that a renewal is one file and cannot arrive in part.
func (c *cluster) keyOf(n node) (crypto.PublicKey, error) {
	if _, err := c.read(n.file(certFile)); err != nil {
		return nil, err
	}
	if !c.has(n.file(keyFile)) {
		key, err := createKey(c.folder, n.file(keyFile))
		if err != nil {
			return nil, err
		}
		return key.Public(), nil
	}

	old, err := readPair(c.folder, n.file(certFile), n.file(keyFile))
	if err != nil {
		return nil, err
	}
	return old.Leaf.PublicKey, nil
}

// checkTrusts fails if a node would reject the CA's certificates, because the operator has moved it to
// another CA.
func (c *cluster) checkTrusts(n node, ca *authority) error {
	text, err := c.read(n.file(trustFile))
	if err != nil {
		return err
	}
	for block, rest := pem.Decode(input.DecodePEM([]byte(text))); block != nil; block, rest = pem.Decode(rest) {
		if slices.Equal(block.Bytes, ca.pair.Leaf.Raw) {
			return nil
		}
	}
	return fmt.Errorf("%s lacks the CA of %s, so the nodes would reject new certificates; get them from your own CA, or let nodes and clients trust this one first",
		c.path(n.file(trustFile)), c.path(caFile))
}
