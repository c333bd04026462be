import cron from "node-cron";

/**
 * Schedules a job on this machine, so that only one machine runs it at each tick. atLeast must
 * exceed the difference between the machines' clocks, and be shorter than the schedule's period.
 * With monitor, the server raises an alert if the job fails or does not run for that long.
 */
export function scheduleOnce(locks, { key, schedule, atLeast, monitor }, job) {
  return cron.schedule(schedule, () =>
    locks.request(key, { ifAvailable: true, atLeast, monitor }, async (lock) => {
      if (lock) await job(lock);
    }),
  );
}
