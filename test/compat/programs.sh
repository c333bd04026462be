#!/usr/bin/env bash
# Runs the ordinary programs in programs/ with the last release and with the current code, and compares
# what they print. Without arguments, it takes all clients.
#
#	test/compat/programs.sh [command|go|python|typescript|java...]
#
# Needs Linux, the Git history, and the languages. The results stay in test/compat/build/programs.
set -euo pipefail
cd "$(dirname "$0")"
programs=$PWD/programs
build=$PWD/build/programs
root=$(cd ../.. && pwd)

# limit bounds one program, in seconds.
limit=120

fail() {
	echo "programs.sh: $*" >&2
	exit 1
}

# build_CLIENT TREE OUT builds the client of a source tree, and the programs, into a directory.

build_command() { go -C "$1" build -buildvcs=false -o "$2/" ./client/cmd/caddylock; }

build_go() {
	local program
	for program in "$programs"/go/*; do
		go -C "$1" build -buildvcs=false -o "$2/${program##*/}" "$program/main.go"
	done
}

build_python() { cp -R "$1/client/python/src/caddylock" "$2"; }

build_typescript() {
	local tools=$root/client/typescript/node_modules package=$2/node_modules/caddylock
	"$root/client/typescript/check.sh" driver >/dev/null # installs the compiler
	"$tools/.bin/tsc" -p "$1/client/typescript/src" --typeRoots "$tools/@types" --outDir "$package/dist/esm"
	cp "$1/client/typescript/package.json" "$package"
	cp "$programs"/typescript/* "$2"
}

build_java() {
	find "$1/client/java/caddylock-client/src/main/java/io" "$programs/java" -name '*.java' \
		-exec javac -J-XX:TieredStopAtLevel=1 -encoding UTF-8 -d "$2" {} +
}

# run SIDE CLIENT NAME runs a program in an empty directory, with a new server of that side. It writes
# the file SIDE/CLIENT/NAME.out, whose last line has the exit code unless that is 0.
run() (
	local out=$build/$1/$2 command addr
	case $2 in
	command) command=(env "PATH=$out:$PATH" sh "$programs/command/$3.sh") ;;
	go) command=("$out/$3") ;;
	python) command=(env "PYTHONPATH=$out" "${PYTHON:-python3}" -u "$programs/python/$3.py") ;;
	typescript) command=(node "$out/$3.mjs") ;;
	java) command=(java -XX:TieredStopAtLevel=1 -cp "$out" "$3") ;;
	esac

	coproc server { "$build/$1/lockserver"; } # It exits when this shell closes its input.
	read -r addr <&"${server[0]}"
	mkdir "$out/$3.dir"
	cd "$out/$3.dir"
	exec </dev/null >"$out/$3.out" 2>"$out/$3.err"
	LOCK_ADDR=$addr timeout --kill-after 10 "$limit" "${command[@]}" || echo "exit code $?"
)

# compare CLIENT NAME SOURCE prints the verdict on a program's results, and reports whether they pass.
compare() {
	local old=$build/$release/$1/$2.out new=$build/current/$1/$2.out
	local mark="Differs from release $release:" same=yes described=yes
	cmp -s "$old" "$new" || same=no
	grep -rqF -e "$mark" "$3" || described=no

	if ! grep -rhE '^(#|//) > ' "$3" | cut -d ' ' -f 3- | diff -u --label stated --label printed - "$new"; then
		echo "$1/$2: FAILED, because it does not print what its source states; see ${new%.out}.err"
		return 1
	fi
	case $same,$described in
	yes,no) echo "$1/$2: as in $release" ;;
	no,yes) echo "$1/$2: differs from $release, as its source says" ;;
	yes,yes)
		echo "$1/$2: FAILED, because it no longer differs; delete the comment '$mark' from its source"
		return 1
		;;
	no,no)
		diff -u --label "$release" --label current "$old" "$new"
		echo "$1/$2: FAILED, because it differs; mend the code, or add the comment '$mark REASON' to its source"
		return 1
		;;
	esac
}

read -r release commit < <(tail -n 1 releases.txt)
clients=("$@")
[ $# != 0 ] || clients=(command go python typescript java)
for client in "${clients[@]}"; do
	[ -d "$programs/$client" ] || fail "'$client' is not a client"
done
git cat-file -e "$commit^{commit}" 2>/dev/null || fail "this clone lacks commit $commit; run git fetch --unshallow"

unset "${!LOCK_@}"
rm -rf "${build:?}/$release" "$build/current"
mkdir -p "$build/$release/source"
git -C "$root" archive "$commit" | tar -C "$build/$release/source" -xf -

for side in "$release" current; do
	tree=$build/$release/source
	[ "$side" != current ] || tree=$root
	go -C "$tree" build -buildvcs=false -o "$build/$side/" ./test/lockserver
	for client in "${clients[@]}"; do
		mkdir "$build/$side/$client"
		"build_$client" "$tree" "$build/$side/$client"
	done
done

failed=0
for client in "${clients[@]}"; do
	for source in "$programs/$client"/*; do
		name=${source##*/}
		name=${name%.*}
		if grep -rqF "Not in release $release." "$source"; then
			echo "$client/$name: skipped, because $release lacks what it uses"
			continue
		fi

		run "$release" "$client" "$name" &
		run current "$client" "$name"
		wait $!
		compare "$client" "$name" "$source" || failed=$((failed + 1))
	done
done
[ "$failed" = 0 ] || fail "$failed programs failed"
