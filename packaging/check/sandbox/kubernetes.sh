#!/usr/bin/env bash
# Runs a command in a sandbox with a Kubernetes of one machine. IMAGES is a folder that images.sh has
# filled. The cluster enforces neither resource limits nor a NetworkPolicy. .ci/platforms.sh
# lists the programs that it needs.
#
#	kubernetes.sh IMAGES COMMAND…
set -euo pipefail
# shellcheck source=packaging/check/sandbox/sandbox.sh
. "$(dirname "$0")/sandbox.sh"
enter_sandbox "$@"

readonly node=10.88.0.1 pods=10.88.0.0/24 services=10.96.0.0/24 volumes=64
images=$(realpath "$1")
export KUBECONFIG=$HOME/kubeconfig

make_network() {
	# Without an address of its own, a bridge changes it as pods come and go.
	ip link add cni0 address 02:00:00:00:00:01 type bridge
	ip address add "$node/24" dev cni0
	ip link set cni0 up
	ip route add "$services" dev cni0
	mkdir cni
	cat >cni/pods.conflist <<-END
		{"cniVersion": "0.4.0", "name": "pods", "plugins": [{
			"type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
			"ipam": {"type": "host-local", "subnet": "$pods", "routes": [{"dst": "$services"}]}
		}]}
	END
}

# make_credentials writes one certificate and one administrator, which all components share.
make_credentials() {
	local token
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem \
		-subj /CN=sandbox -addext "subjectAltName=IP:$node" 2>/dev/null
	token=$(openssl rand -hex 16)
	echo "$token,admin,1,system:masters" >tokens
	cat >"$KUBECONFIG" <<-END
		clusters: [{name: sandbox, cluster: {server: "https://$node:6443", certificate-authority: $HOME/cert.pem}}]
		users: [{name: admin, user: {token: "$token"}}]
		contexts: [{name: sandbox, context: {cluster: sandbox, user: admin}}]
		current-context: sandbox
	END
}

start_control_plane() {
	local etcd=http://127.0.0.1:2379 common=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
	start etcd --data-dir etcd --listen-client-urls "$etcd" --advertise-client-urls "$etcd"
	start kube-apiserver --etcd-servers "$etcd" --bind-address "$node" --advertise-address "$node" \
		--tls-cert-file cert.pem --tls-private-key-file key.pem --token-auth-file tokens \
		--service-account-key-file cert.pem --service-account-signing-key-file key.pem \
		--service-account-issuer "https://$node" --service-cluster-ip-range "$services" \
		--kubelet-preferred-address-types InternalIP
	await kubectl get --raw /readyz
	start kube-controller-manager "${common[@]}" --root-ca-file cert.pem --node-monitor-grace-period 5m
	start kube-scheduler "${common[@]}"
}

# start_runtime asks for no resource limits and no lower OOM score, which a CI machine may not allow.
start_runtime() {
	local image pause=localhost/pause:local
	cat >containerd.toml <<-END
		version = 2
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "$pause"
		restrict_oom_score_adj = true
		disable_cgroup = true
		cni = {bin_dir = "/usr/lib/cni", conf_dir = "$HOME/cni"}
	END
	start containerd --config containerd.toml

	mkdir pause
	cp "$(command -v catatonit)" pause
	printf 'FROM scratch\nCOPY catatonit /\nENTRYPOINT ["/catatonit", "-P"]\n' >pause/Containerfile
	buildah build --quiet --pull-never --tag "$pause" pause
	buildah push --quiet "$pause" "docker-archive:pause.tar:$pause"
	await ctr version
	for image in pause.tar "$images"/*.tar; do ctr --namespace k8s.io images import "$image"; done
}

# pretend_setting NAME VALUE shows a kernel setting that the kubelet insists on, without changing it.
pretend_setting() {
	echo "$2" >"${1##*/}"
	mount --bind "$HOME/${1##*/}" "/proc/sys/$1"
}

start_node() {
	pretend_setting kernel/panic 10
	pretend_setting kernel/panic_on_oops 1
	pretend_setting vm/overcommit_memory 1
	cat >kubelet.yaml <<-END
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		clusterDNS: [$node]
		clusterDomain: cluster.local
		resolvConf: ""
		# Update mounted Secrets and ConfigMaps sooner than after a minute.
		syncFrequency: 10s
		# Leave the machine's resources and settings alone.
		cgroupsPerQOS: false
		enforceNodeAllocatable: []
		failSwapOn: false
		oomScoreAdj: 0
		maxOpenFiles: $(ulimit -Hn)
		protectKernelDefaults: true
		imageGCHighThresholdPercent: 100
		evictionHard: {nodefs.available: "0%"}
		localStorageCapacityIsolation: false
	END
	start kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "$node"
	await kubectl wait --for condition=Ready node/sandbox
	start kube-proxy --kubeconfig "$KUBECONFIG" --conntrack-max-per-core 0 --oom-score-adj 0 --cluster-cidr "$pods"
}

# start_dns caches answers for 30 seconds, so the name of a new pod lags as in other clusters.
start_dns() {
	cat >Corefile <<-END
		.:53 {
			bind $node
			kubernetes cluster.local {
				kubeconfig $KUBECONFIG sandbox
				ttl 30
			}
			cache 30
		}
	END
	start coredns -conf Corefile
}

make_volumes() {
	local i
	for i in $(seq "$volumes"); do
		mkdir "volume$i"
		cat <<-END
			---
			apiVersion: v1
			kind: PersistentVolume
			metadata: {name: volume$i}
			spec:
			  capacity: {storage: 1Gi}
			  accessModes: [ReadWriteOnce]
			  local: {path: $HOME/volume$i}
			  nodeAffinity:
			    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}
		END
	done | kubectl create --filename -
}

(
	cd "$HOME"
	mount --make-rshared /
	make_network
	make_credentials
	start_runtime
	start_control_plane
	start_node
	start_dns
	make_volumes
	await kubectl get serviceaccount default
) >/dev/null
echo "Kubernetes is ready after $SECONDS s."

CADDYLOCK_SANDBOX=kubernetes "${@:2}"
