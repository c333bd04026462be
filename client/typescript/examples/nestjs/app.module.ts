import { Module } from "@nestjs/common";
import { ScheduleModule } from "@nestjs/schedule";
import { DigestService } from "./digest.service";
import { ExportService } from "./export.service";
import { LeaderService } from "./leader.service";
import { LocksModule } from "./locks.module";

@Module({
  imports: [ScheduleModule.forRoot(), LocksModule],
  providers: [DigestService, ExportService, LeaderService],
})
export class AppModule {}
