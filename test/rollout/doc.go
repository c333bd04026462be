// Package rollout deploys the FastAPI, NestJS and Spring examples replica by replica against a real
// server. Each example leads an election and runs a job under a lock, and both write four times a
// second. The test fails if a replica writes after a rival was granted the key.
//
// It takes about a minute, so it runs only with -rollout.run, as in ".ci/release rollout".
package rollout
