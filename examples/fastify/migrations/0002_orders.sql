create table orders (
  id integer generated always as identity primary key,
  customer text not null
);

select trunkline.create_queue('orders');
