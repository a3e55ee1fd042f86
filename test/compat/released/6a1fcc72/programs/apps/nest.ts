// A NestJS service that ships orders and sends each day's invoices once.
import { Controller, Injectable, Module, type OnApplicationShutdown, Param, Post } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { createHoldfast, type Lock, nameOf } from "holdfast";

async function post(path: string, { fence, signal }: Lock) {
  const response = await fetch(`${process.env.BACKEND_URL}/${path}?fence=${fence}`, {
    method: "POST",
    signal,
  });
  if (!response.ok) throw new Error(`${path}: status ${response.status}`);
}

@Injectable()
class Locks implements OnApplicationShutdown {
  readonly holdfast = createHoldfast({ label: "shop" });

  // Runs after the last response. `onModuleDestroy` would run while requests are still in flight.
  async onApplicationShutdown() {
    await this.holdfast.shutdown();
  }
}

@Controller()
class ShopController {
  constructor(private readonly locks: Locks) {}

  @Post("orders/:id")
  ship(@Param("id") id: string) {
    return this.locks.holdfast.withLock(`orders/${nameOf(id)}`, { waitMs: 60_000 }, (lock) =>
      post(`orders/${id}`, lock),
    );
  }

  @Post("invoices/:day")
  sendInvoices(@Param("day") day: string) {
    const { holdfast } = this.locks;
    return holdfast.once("invoices", day, async (job) => {
      for (let customer = 0; customer < 10; customer++) {
        job.assertHeld();
        await holdfast.withLock(`customers/${nameOf(String(customer))}`, (lock) =>
          post(`invoices/${day}/${customer}`, lock),
        );
      }
    });
  }
}

@Module({ controllers: [ShopController], providers: [Locks] })
class ShopModule {}

const app = await NestFactory.create(ShopModule);
app.enableShutdownHooks();
await app.listen(process.env.PORT ?? 8080, "127.0.0.1");
